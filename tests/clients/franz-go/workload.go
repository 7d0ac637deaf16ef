package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const partitions = 6

var ctx = context.Background()

// Produces to a topic of its own, and consumes from it in a group of two, until the second line of input; then says whether anything
// was to be noticed of what happened to the brokers meanwhile. Record n of a partition has the value n.
type workload struct {
	bootstrap, topic, group string
	producing, consuming    atomic.Bool

	mutex        sync.Mutex
	errors       []string                  // what an application would have had to handle
	acknowledged [partitions]map[int]int64 // the offset of each
	read         [partitions][]*kgo.Record // in their order
	sent         [partitions]int
	longest      time.Duration
	wrong        bool
}

func main() {
	w := &workload{bootstrap: os.Args[1], topic: os.Args[2] + "-workload", group: os.Args[2] + "-workload-group"}
	for p := range w.acknowledged {
		w.acknowledged[p] = map[int]int64{}
	}
	if err := w.run(); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	if w.wrong {
		os.Exit(1)
	}
}

func (w *workload) check(what string, body func() error) {
	if err := body(); err != nil {
		w.wrong = true
		fmt.Printf("FAIL %s %s: %v\n", os.Args[3], what, err)
		return
	}
	fmt.Printf("ok %s %s\n", os.Args[3], what)
}

func (w *workload) run() error {
	admin := kadm.NewClient(w.open())
	if _, err := admin.CreateTopic(ctx, partitions, 3, nil, w.topic); err != nil {
		return err
	}
	if slices.Contains(os.Args[4:], "share") {
		return w.runShareGroup(admin)
	}
	w.consuming.Store(true)
	members := []*groupMember{w.join(), w.join()}
	err := waitFor("two members do not share the partitions", func() bool {
		return members[0].assigned.Load() == partitions/2 && members[1].assigned.Load() == partitions/2
	})
	if err != nil {
		return err
	}
	changes := members[0].changes.Load() + members[1].changes.Load()
	stopProducer := w.startProducer()
	if err := waitFor("nothing is read", func() bool { return w.count() > 10*partitions }); err != nil {
		return err
	}
	fmt.Println("workload started")
	// From the first line on, a broker dies at once. If the coordinator cannot be called before another broker has taken its place,
	// this client gives its place in the group up and joins again: that is told to the application, which may read a record twice.
	lines := bufio.NewReader(os.Stdin)
	lines.ReadString('\n')
	w.mutex.Lock()
	errorsSoFar := slices.Clone(w.errors)
	w.mutex.Unlock()
	changesSoFar := members[0].changes.Load() + members[1].changes.Load()
	lines.ReadString('\n')
	stopProducer()
	total := w.checkSends()
	w.check("every acknowledged record is read once, in order, at its offset [INTEGRITY]", func() error {
		if err := waitFor("not all are read", w.isAtEnds); err != nil {
			return fmt.Errorf("%d of %d: %w", w.count(), total, err)
		}
		return w.compare()
	})
	w.consuming.Store(false)
	for _, m := range members {
		<-m.done
	}
	w.check("no poll and no commit failed", func() error {
		for _, err := range w.errors[len(errorsSoFar):] {
			if !strings.Contains(err, "unable to join group session") {
				return errors.New(err)
			}
		}
		if len(errorsSoFar) > 0 {
			return fmt.Errorf("%v", errorsSoFar)
		}
		return nil
	})
	w.check("no rebalance, as no member came or went, before the crash", func() error {
		if changesSoFar != changes {
			return fmt.Errorf("%d changes", changesSoFar-changes)
		}
		return nil
	})
	w.check("committed offsets are those of the ends", func() error {
		committed, err := admin.FetchOffsets(ctx, w.group)
		for p := range w.sent {
			if at, _ := committed.Lookup(w.topic, int32(p)); err == nil && at.At != int64(w.sent[p]) {
				err = fmt.Errorf("partition %d: %d, not %d", p, at.At, w.sent[p])
			}
		}
		return err
	})
	return nil
}

// checkSends returns the number of records that were sent.
func (w *workload) checkSends() int {
	total, acknowledged := 0, 0
	for p := range w.sent {
		total += w.sent[p]
		acknowledged += len(w.acknowledged[p])
	}
	w.check(fmt.Sprintf("no send failed of %d, the longest took %d ms", total, w.longest.Milliseconds()), func() error {
		if acknowledged != total || w.longest > 30*time.Second {
			return fmt.Errorf("%d were acknowledged; %v", acknowledged, w.errors)
		}
		return nil
	})
	return total
}

func (w *workload) open(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(w.bootstrap, ",")...))...)
	if err != nil {
		panic(err)
	}
	return client
}

func waitFor(what string, condition func() bool) error {
	return waitUpTo(30*time.Second, what, condition)
}

func waitUpTo(limit time.Duration, what string, condition func() bool) error {
	for deadline := time.Now().Add(limit); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			return fmt.Errorf("%s (waited %v)", what, limit)
		}
	}
	return nil
}

func (w *workload) count() (total int) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	for _, records := range w.read {
		total += len(records)
	}
	return total
}

func (w *workload) isAtEnds() bool {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	for p, records := range w.read {
		if len(records) == 0 || records[len(records)-1].Offset != w.acknowledged[p][w.sent[p]-1] {
			return false
		}
	}
	return true
}

func (w *workload) compare() error {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	for p, records := range w.read {
		if w.rejoined() {
			// What was read before it could be committed is read again, and in order, too.
			var kept []*kgo.Record
			for _, record := range records {
				if len(kept) == 0 || record.Offset > kept[len(kept)-1].Offset {
					kept = append(kept, record)
				}
			}
			records = kept
		}
		// A send that failed is reported by its own check, and may or may not be in the log.
		previous, found := -1, 0
		for _, record := range records {
			n, err := strconv.Atoi(string(record.Value))
			if err != nil || n <= previous || n >= w.sent[p] {
				return fmt.Errorf("partition %d has %s after record %d", p, record.Value, previous)
			}
			previous = n
			if at, ok := w.acknowledged[p][n]; ok {
				if at != record.Offset {
					return fmt.Errorf("record %d of partition %d was acknowledged at %d, read at %d", n, p, at, record.Offset)
				}
				found++
			}
		}
		if found != len(w.acknowledged[p]) {
			return fmt.Errorf("partition %d has %d of %d acknowledged records", p, found, len(w.acknowledged[p]))
		}
	}
	return nil
}

func (w *workload) rejoined() bool {
	return slices.ContainsFunc(w.errors, func(err string) bool { return strings.Contains(err, "unable to join group session") })
}

func (w *workload) failed(what string, err error) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	w.errors = append(w.errors, fmt.Sprintf("%s: %v", what, err))
}

func (w *workload) startProducer() (stop func()) {
	w.producing.Store(true)
	produced := make(chan struct{})
	go func() {
		w.produce()
		close(produced)
	}()
	return func() {
		w.producing.Store(false)
		<-produced
	}
}

func (w *workload) produce() {
	client := w.open(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(2*time.Millisecond))
	defer client.Close()
	for i := 0; w.producing.Load(); i++ {
		p := i % partitions
		n, start := w.sent[p], time.Now()
		w.sent[p]++
		record := &kgo.Record{Topic: w.topic, Partition: int32(p), Value: []byte(strconv.Itoa(n))}
		client.Produce(ctx, record, func(record *kgo.Record, err error) {
			if err != nil {
				w.failed("send", err)
				return
			}
			w.mutex.Lock()
			defer w.mutex.Unlock()
			w.longest = max(w.longest, time.Since(start))
			w.acknowledged[p][n] = record.Offset
		})
		if p == partitions-1 {
			time.Sleep(20 * time.Millisecond)
		}
	}
	limited, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if err := client.Flush(limited); err != nil {
		w.failed("flush", err)
	}
}

type groupMember struct {
	assigned, changes atomic.Int32
	done              chan struct{}
}

func (w *workload) join() *groupMember {
	m := &groupMember{done: make(chan struct{})}
	change := func(sign int32) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, moved map[string][]int32) {
			// It is called with nothing after each session.
			if count := int32(len(moved[w.topic])); count > 0 && w.consuming.Load() {
				m.assigned.Add(sign * count)
				m.changes.Add(1)
			}
		}
	}
	options := []kgo.Opt{kgo.ConsumerGroup(w.group), kgo.ConsumeTopics(w.topic), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.OnPartitionsAssigned(change(1)), kgo.OnPartitionsRevoked(change(-1)), kgo.OnPartitionsLost(change(-1))}
	if slices.Contains(os.Args[4:], "consumer") {
		options = append(options, kgo.ServerSideBalancer())
	}
	client := w.open(options...)
	go func() {
		defer close(m.done)
		defer client.Close()
		for w.consuming.Load() {
			w.poll(client)
		}
	}()
	return m
}

func (w *workload) poll(client *kgo.Client) {
	limited, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	fetches := client.PollFetches(limited)
	fetches.EachError(func(_ string, _ int32, err error) {
		if !errors.Is(err, context.DeadlineExceeded) {
			w.failed("poll", err)
		}
	})
	if fetches.NumRecords() == 0 {
		return
	}
	w.mutex.Lock()
	fetches.EachRecord(func(record *kgo.Record) { w.read[record.Partition] = append(w.read[record.Partition], record) })
	w.mutex.Unlock()
	// A commit to a coordinator that has just stopped listening is not tried again by franz-go, but by its application.
	err := client.CommitUncommittedOffsets(ctx)
	for try := 0; try < 20 && err != nil && strings.Contains(err.Error(), "connection refused"); try++ {
		time.Sleep(50 * time.Millisecond)
		err = client.CommitUncommittedOffsets(ctx)
	}
	if err != nil {
		w.failed("commit", err)
	}
}
