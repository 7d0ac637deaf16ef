# `docker build -t jackdaw .` compiles Jackdaw for the engine's architecture. `--build-arg JACKDAW_COMMIT=...` records the commit.
FROM rust:1.100-bookworm AS build
ARG JACKDAW_COMMIT
ARG JACKDAW_BUILD_PROFILE
ARG JACKDAW_PROFILE
WORKDIR /source
COPY . .
RUN packaging/make image && mv target/packages/image /context && rm -rf target

# The rest equals /context/Dockerfile, but copies from the stage above. tests/packages/release compares the two.
FROM scratch AS bare
COPY --from=build /context/root /
ARG JACKDAW_VERSION=0.6.0
ARG JACKDAW_COMMIT=
LABEL org.opencontainers.image.title="Jackdaw" \
      org.opencontainers.image.description="A Kafka-compatible broker" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="$JACKDAW_VERSION" \
      org.opencontainers.image.revision="$JACKDAW_COMMIT"
ENV JACKDAW_IMAGE_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092 \
    JACKDAW_IMAGE_LOG_DIRS=/var/lib/jackdaw \
    JACKDAW_IMAGE_ROOT=/
EXPOSE 9092
VOLUME /var/lib/jackdaw
USER 10001:10001
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/bin/jackdaw"]
CMD ["serve"]

FROM debian:12-slim AS utilities
RUN apt-get update && apt-get install --yes --no-install-recommends busybox ca-certificates netcat-openbsd
COPY --from=build /context/copy-utilities /
RUN /copy-utilities /utilities

FROM bare
COPY --from=utilities /utilities /
ENTRYPOINT ["/usr/lib/jackdaw/entrypoint"]
CMD ["serve"]
