// sarama's producers and group members for the scenario rolling-migration. The producers have the default acks and retries.
package main

import (
	"lifecycle"
	"time"

	"github.com/IBM/sarama"
)

func main() { lifecycle.ServeInstances(produce, consume) }

func produce(instance lifecycle.Instance) error {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Producer.Partitioner = sarama.NewManualPartitioner
	producer, err := sarama.NewAsyncProducer(instance.Bootstrap, config)
	if err != nil {
		return err
	}
	go func() {
		instance.EachRecord(func(topic string, partition int32, value string) {
			producer.Input() <- &sarama.ProducerMessage{Topic: topic, Partition: partition, Value: sarama.StringEncoder(value)}
		})
		producer.AsyncClose()
	}()
	go func() {
		for sent := range producer.Successes() {
			instance.Report("ack", sent.Topic, sent.Partition, sent.Offset, sent.Value)
		}
	}()
	for err := range producer.Errors() {
		instance.ReportError(err)
	}
	return nil
}

type handler struct{ lifecycle.Instance }

func (handler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (h handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for record := range claim.Messages() {
		h.Report("read", record.Topic, record.Partition, record.Offset)
		session.MarkMessage(record, "")
	}
	return nil
}

func consume(instance lifecycle.Instance) error {
	config := sarama.NewConfig()
	config.Consumer.Return.Errors = true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Fetch.Min = 100_000
	config.Consumer.Group.Session.Timeout = 45 * time.Second // as in the other clients
	group, err := sarama.NewConsumerGroup(instance.Bootstrap, instance.Group, config)
	if err != nil {
		return err
	}
	go func() {
		for err := range group.Errors() {
			instance.ReportError(err)
		}
	}()
	for instance.Running.Err() == nil {
		if err := group.Consume(instance.Running, instance.Topics, handler{instance}); err != nil && instance.Running.Err() == nil {
			instance.ReportError(err)
			time.Sleep(time.Second)
		}
	}
	return group.Close()
}
