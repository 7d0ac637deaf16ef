package jackdaw.runner;

/**
 * The test needs something that only Kafka's own broker has. An Error, so that retry loops do not
 * swallow it.
 */
public final class NotApplicable extends Error {
  private static final long serialVersionUID = 1L;

  public NotApplicable(Lane lane, String reason) {
    super(reason);
    if (lane.touched == null && !lane.tearingDown) lane.touched = reason;
  }
}
