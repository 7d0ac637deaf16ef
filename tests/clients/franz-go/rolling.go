// franz-go's producers and group members for the scenario rolling-migration.
package main

import (
	"context"
	"errors"
	"lifecycle"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func main() { lifecycle.ServeInstances(produce, consume) }

func produce(instance lifecycle.Instance) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(instance.Bootstrap...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	report := func(sent *kgo.Record, err error) {
		if instance.ReportError(err); err == nil {
			instance.Report("ack", sent.Topic, sent.Partition, sent.Offset, string(sent.Value))
		}
	}
	instance.EachRecord(func(topic string, partition int32, value string) {
		client.Produce(context.Background(), &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)}, report)
	})
	return client.Flush(context.Background())
}

func consume(instance lifecycle.Instance) error {
	reportCommit := func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
		if err == nil {
			for _, topic := range response.Topics {
				for _, partition := range topic.Partitions {
					instance.ReportError(kerr.ErrorForCode(partition.ErrorCode))
				}
			}
		} else if !errors.Is(err, context.Canceled) {
			instance.ReportError(err)
		}
	}
	// Without marks, a member that loses a partition does not commit its last poll.
	options := []kgo.Opt{kgo.SeedBrokers(instance.Bootstrap...), kgo.ConsumerGroup(instance.Group), kgo.ConsumeTopics(instance.Topics...),
		kgo.AutoCommitMarks(), kgo.BlockRebalanceOnPoll(), kgo.AutoCommitCallback(reportCommit),
		kgo.FetchMinBytes(100_000), kgo.FetchMaxWait(500 * time.Millisecond), kgo.WithContext(instance.Alive)}
	if instance.Variant == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer client.CloseAllowingRebalance()
	for instance.Running.Err() == nil {
		fetches := client.PollFetches(instance.Running)
		fetches.EachError(func(_ string, _ int32, err error) {
			if !errors.Is(err, context.Canceled) {
				instance.ReportError(err)
			}
		})
		fetches.EachRecord(func(record *kgo.Record) {
			instance.Report("read", record.Topic, record.Partition, record.Offset)
			client.MarkCommitRecords(record)
		})
		client.AllowRebalance()
	}
	return nil
}
