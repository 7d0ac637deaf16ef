package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type shareMember struct {
	served atomic.Bool
	leave  context.CancelFunc
}

// runShareGroup consumes in a share group of two that accepts every record. At the first line of input, one member leaves and another
// joins. A record is delivered again if its leader changes before it is accepted.
func (w *workload) runShareGroup(admin *kadm.Client) error {
	if err := w.startAtEarliest(); err != nil {
		return err
	}
	var running sync.WaitGroup
	members := []*shareMember{w.joinShareGroup(&running), w.joinShareGroup(&running)}
	stopProducer := w.startProducer()
	if err := waitFor("a member receives no records", func() bool { return members[0].served.Load() && members[1].served.Load() }); err != nil {
		return err
	}
	fmt.Println("workload started")
	lines := bufio.NewReader(os.Stdin)
	lines.ReadString('\n')
	members[0].leave()
	members = append(members, w.joinShareGroup(&running))
	lines.ReadString('\n')
	w.check("a member leaves, and a new one receives records", func() error { return waitFor("it has none", members[2].served.Load) })
	stopProducer()
	w.checkSends()
	w.check("every acknowledged record is delivered, at its offset [INTEGRITY]", func() error {
		// A member that could not reach its coordinator to leave keeps its partitions for 45 s, and locks last 30 s.
		return waitUpTo(90*time.Second, "the delivered records differ", w.isDelivered)
	})
	w.check("start offsets are those of the ends", func() error {
		return waitUpTo(60*time.Second, "records remain", func() bool { return w.startsAtEnds(admin) })
	})
	for _, member := range members {
		member.leave()
	}
	running.Wait()
	w.check("no poll failed", func() error {
		if len(w.errors) > 0 {
			return fmt.Errorf("%v", w.errors)
		}
		return nil
	})
	return nil
}

func (w *workload) startAtEarliest() error {
	client := w.open()
	defer client.Close()
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: w.group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: kmsg.StringPtr("earliest")}},
	}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Resources[0].ErrorCode)
}

func (w *workload) joinShareGroup(running *sync.WaitGroup) *shareMember {
	membership, leave := context.WithCancel(ctx)
	member := &shareMember{leave: leave}
	client := w.open(kgo.ShareGroup(w.group), kgo.ConsumeTopics(w.topic))
	running.Add(1)
	go func() {
		defer running.Done()
		defer client.Close()
		for membership.Err() == nil {
			limited, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
			fetches := client.PollFetches(limited)
			cancel()
			fetches.EachError(func(_ string, _ int32, err error) {
				if !errors.Is(err, context.DeadlineExceeded) {
					w.failed("poll", err)
				}
			})
			fetches.EachRecord(func(record *kgo.Record) {
				member.served.Store(true)
				w.mutex.Lock()
				w.read[record.Partition] = append(w.read[record.Partition], record)
				w.mutex.Unlock()
				record.Ack(kgo.AckAccept)
			})
		}
	}()
	return member
}

func (w *workload) isDelivered() bool {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	for p, records := range w.read {
		delivered := map[int]int64{}
		for _, record := range records {
			n, err := strconv.Atoi(string(record.Value))
			if err != nil {
				return false
			}
			delivered[n] = record.Offset
		}
		if !maps.Equal(delivered, w.acknowledged[p]) {
			return false
		}
	}
	return true
}

func (w *workload) startsAtEnds(admin *kadm.Client) bool {
	groups, err := admin.DescribeShareGroupOffsets(ctx, w.group)
	for p, sent := range w.sent {
		if err != nil || groups[w.group].Offsets[w.topic][int32(p)].StartOffset != int64(sent) {
			return false
		}
	}
	return true
}
