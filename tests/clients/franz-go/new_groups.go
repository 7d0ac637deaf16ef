package main

import (
	"context"
	"errors"
	"fmt"
	"lifecycle"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const batchSize = 300

// MoreChecks checks consumer groups (KIP-848) and share groups (KIP-932).
func (f franz) MoreChecks(prefix string, check func(string, func() error)) {
	const steps = "a member joins and leaves, the group resumes, every record once"
	check("KIP-848 group: "+steps, func() error {
		name := prefix + "-consumer"
		return f.rebalance(name, consumerGroup{f.admin, name})
	})
	check("share group: "+steps+", a released one again", func() error {
		kind := &shareGroup{admin: f.admin, name: prefix + "-share"}
		if err := f.alterOffsetReset(kind.name, kmsg.IncrementalAlterConfigOpSet); err != nil {
			return err
		}
		err := f.rebalance(kind.name, kind)
		if err == nil && kind.secondDelivery != 2 {
			err = fmt.Errorf("the released record came back with delivery count %d", kind.secondDelivery)
		}
		return errors.Join(err, f.alterOffsetReset(kind.name, kmsg.IncrementalAlterConfigOpDelete))
	})
}

// A groupKind is what differs between the two protocols.
type groupKind interface {
	options() []kgo.Opt
	// finish commits or acknowledges the records, and returns those that must not be delivered again.
	finish(member *kgo.Client, records []*kgo.Record) ([]*kgo.Record, error)
	// assignments returns each member's number of partitions. It fails if the group is of another kind.
	assignments() ([]int, error)
}

type consumerGroup struct {
	admin *kadm.Client
	name  string
}

func (g consumerGroup) options() []kgo.Opt {
	return []kgo.Opt{kgo.ConsumerGroup(g.name), kgo.ServerSideBalancer(), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())}
}

func (g consumerGroup) finish(member *kgo.Client, records []*kgo.Record) ([]*kgo.Record, error) {
	return records, member.CommitRecords(ctx, records...)
}

func (g consumerGroup) assignments() (sizes []int, err error) {
	groups, err := g.admin.DescribeConsumerGroups(ctx, g.name)
	for _, member := range groups[g.name].Members {
		sizes = append(sizes, len(member.Assignment[g.name]))
	}
	return sizes, errors.Join(err, groups[g.name].Err)
}

// A shareGroup releases the first record that it receives, and accepts all others.
type shareGroup struct {
	admin          *kadm.Client
	name, released string
	secondDelivery int32 // The delivery count with which the released record came back.
}

func (g *shareGroup) options() []kgo.Opt { return []kgo.Opt{kgo.ShareGroup(g.name)} }

func (g *shareGroup) finish(member *kgo.Client, records []*kgo.Record) (accepted []*kgo.Record, err error) {
	for _, record := range records {
		switch g.released {
		case "":
			g.released = string(record.Value)
			record.Ack(kgo.AckRelease)
			continue
		case string(record.Value):
			g.secondDelivery = record.DeliveryCount()
		}
		record.Ack(kgo.AckAccept)
		accepted = append(accepted, record)
	}
	return accepted, member.FlushAcks(ctx)
}

func (g *shareGroup) assignments() (sizes []int, err error) {
	groups, err := g.admin.DescribeShareGroups(ctx, g.name)
	for _, member := range groups[g.name].Members {
		sizes = append(sizes, len(member.Assignment[g.name]))
	}
	return sizes, errors.Join(err, groups[g.name].Err)
}

func (f franz) alterOffsetReset(group string, operation kmsg.IncrementalAlterConfigOp) error {
	client := f.open()
	defer client.Close()
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Op: operation, Value: kmsg.StringPtr("earliest")},
		},
	}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Resources[0].ErrorCode)
}

// A testGroup reads the topic of the same name. One goroutine polls all members in turn.
type testGroup struct {
	franz
	name      string
	kind      groupKind
	members   []*kgo.Client
	sent      int
	processed map[string]bool
}

// rebalance transfers a batch of records with one member, with two, with one again, and with a new member after the group was empty.
func (f franz) rebalance(name string, kind groupKind) error {
	if err := f.CreateTopic(name, lifecycle.Partitions); err != nil {
		return err
	}
	g := &testGroup{franz: f, name: name, kind: kind, processed: map[string]bool{}}
	defer g.resize(0)
	for step, size := range []int{1, 2, 1, 0, 1} {
		if g.resize(size); size == 0 {
			continue
		}
		if err := g.transfer(); err != nil {
			return fmt.Errorf("step %d, with %d members: %w", step, size, err)
		}
	}
	return nil
}

func (g *testGroup) resize(size int) {
	for len(g.members) < size {
		g.members = append(g.members, g.open(append(g.kind.options(), kgo.ConsumeTopics(g.name))...))
	}
	for _, member := range g.members[size:] {
		member.Close()
	}
	g.members = g.members[:size]
}

// transfer produces batches until every member has processed records and the coordinator reports an assignment for each.
func (g *testGroup) transfer() error {
	served := map[*kgo.Client]bool{}
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); {
		if len(g.processed) == g.sent {
			if len(served) == len(g.members) {
				return g.expectAssignments()
			}
			if err := g.produce(); err != nil {
				return err
			}
		}
		for _, member := range g.members {
			count, err := g.poll(member)
			if err != nil {
				return err
			}
			if count > 0 {
				served[member] = true
			}
		}
	}
	return fmt.Errorf("%d members processed %d of %d records (waited 30 s)", len(served), len(g.processed), g.sent)
}

func (g *testGroup) expectAssignments() error {
	sizes, err := g.kind.assignments()
	if err == nil && (len(sizes) != len(g.members) || slices.Contains(sizes, 0)) {
		err = fmt.Errorf("the members have %v partitions", sizes)
	}
	return err
}

func (g *testGroup) produce() error {
	records := make([]lifecycle.Record, batchSize)
	for i := range records {
		records[i] = lifecycle.Record{Key: fmt.Sprint(i), Value: fmt.Sprint(g.sent + i), Timestamp: time.Now().UnixMilli()}
	}
	g.sent += batchSize
	return g.Produce(g.name, records, "none", -1, true)
}

func (g *testGroup) poll(member *kgo.Client) (int, error) {
	defer member.AllowRebalance()
	limited, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	fetches := member.PollFetches(limited)
	for _, failure := range fetches.Errors() {
		if !errors.Is(failure.Err, context.DeadlineExceeded) {
			return 0, failure.Err
		}
	}
	if fetches.NumRecords() == 0 {
		return 0, nil
	}
	finished, err := g.kind.finish(member, fetches.Records())
	for _, record := range finished {
		if g.processed[string(record.Value)] {
			return 0, fmt.Errorf("offset %d of partition %d was processed twice", record.Offset, record.Partition)
		}
		g.processed[string(record.Value)] = true
	}
	return len(finished), err
}
