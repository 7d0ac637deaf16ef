// The light clients of `benches/sustained`: an idempotent producer and a consumer of franz-go.
//
// Like Java, franz-go puts many partitions into one request, but it leaves most of a small machine to the brokers.
// Sustained.java describes the commands. This program also has `flood SECONDS MOST_RECORDS`, which sends as fast as possible,
// and `replay BOOTSTRAP TOPIC SECONDS RECORDS`, which reads a topic from its beginning. Its options change the producer.
// SIGUSR1 ends the current command early.
package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"math"
	"math/rand/v2"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	drainTimeout = 2 * time.Minute
	produceKey   = 0
)

var (
	recordBytes     = flag.Int("record-bytes", 1024, "the size of a value, a multiple of 8")
	batchBytes      = flag.Int("batch-bytes", 1_000_012, "the largest batch; Java's default is 16384")
	bufferedRecords = flag.Int("buffered-records", 20_000, "the most unacknowledged records")
	linger          = flag.Duration("linger", 5*time.Millisecond, "the default is Java's")
	isLeaderAck     = flag.Bool("acks-1", false, "wait only for the leader, with five requests in flight")
	slowdown        = flag.Int64("slowdown", 1, "the factor of slow motion; all other times and rates are the nodes'")
)

var startup = time.Now()

// interrupts holds a SIGUSR1 until the next command begins.
var interrupts = make(chan os.Signal, 1)

// now is the monotonic clock. A record's value begins with the time at which it was due.
func now() time.Duration { return time.Since(startup) / time.Duration(*slowdown) }

// inRealTime converts a duration of the nodes' clocks.
func inRealTime(duration time.Duration) time.Duration { return duration * time.Duration(*slowdown) }

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// A sample is the response to a command.
type sample map[string]float64

// latencies has the latency of every record of one command.
type latencies struct {
	limit  time.Duration
	late   atomic.Int64
	mutex  sync.Mutex
	values []time.Duration
}

func (l *latencies) add(record *kgo.Record) {
	latency := now() - time.Duration(binary.BigEndian.Uint64(record.Value))
	if latency >= l.limit {
		l.late.Add(1)
	}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.values = append(l.values, latency)
}

func (l *latencies) count() int {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return len(l.values)
}

func (l *latencies) await(records int) {
	for deadline := now() + drainTimeout; l.count() < records; time.Sleep(2 * time.Millisecond) {
		if now() > deadline {
			log.Fatalf("%d records did not arrive", records-l.count())
		}
	}
}

func (l *latencies) addPercentiles(result sample, prefix string) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	slices.Sort(l.values)
	for name, thousandths := range map[string]int{"p50": 500, "p99": 990, "p999": 999, "max": 1000} {
		at := min(len(l.values)*thousandths/1000, len(l.values)-1)
		result[prefix+name+"_ms"] = 1000 * l.values[at].Seconds()
	}
}

type clients struct {
	producer *kgo.Client
	consumer *kgo.Client // nil if there is none
	records  sync.Pool
	received atomic.Pointer[latencies]
	// The longest Produce request of the current command, from its sending to its response, in real nanoseconds.
	longestRequest atomic.Int64
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (c *clients) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, request kgo.BrokerE2E) {
	for took := int64(request.DurationE2E()); key == produceKey; {
		if longest := c.longestRequest.Load(); took <= longest || c.longestRequest.CompareAndSwap(longest, took) {
			return
		}
	}
}

func newClient(bootstrap string, options ...kgo.Opt) *kgo.Client {
	options = append(options, kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RequestTimeoutOverhead(min(inRealTime(10*time.Second), 14*time.Minute)))
	client, err := kgo.NewClient(options...)
	check(err)
	return client
}

func connect(bootstrap, topic string, hasKeys, hasConsumer bool) *clients {
	c := &clients{}
	options := []kgo.Opt{
		kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(inRealTime(*linger)), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(int32(*batchBytes)), kgo.MaxBufferedRecords(*bufferedRecords), kgo.WithHooks(c),
	}
	if *isLeaderAck {
		options = append(options, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(),
			kgo.MaxProduceRequestsInflightPerBroker(5))
	}
	c.producer = newClient(bootstrap, options...)
	c.records.New = func() any {
		record := &kgo.Record{Value: make([]byte, *recordBytes)}
		for at := 0; at < *recordBytes; at += 8 {
			binary.BigEndian.PutUint64(record.Value[at:], rand.Uint64())
		}
		if hasKeys {
			record.Key = make([]byte, 8)
		}
		return record
	}
	if hasConsumer {
		c.consumer = newClient(bootstrap, kgo.ConsumeTopics(topic), kgo.ConsumerGroup(topic))
		go c.consume()
	}
	return c
}

func (c *clients) consume() {
	for {
		fetches := c.consumer.PollFetches(context.Background())
		if fetches.IsClientClosed() {
			return
		}
		fetches.EachError(func(_ string, _ int32, err error) {
			// The client retries these, such as a coordinator that is still loading.
			if session := new(kgo.ErrGroupSession); !errors.As(err, &session) {
				log.Fatal("the consumer failed: ", err)
			}
		})
		fetches.EachRecord(func(record *kgo.Record) { c.received.Load().add(record) })
	}
}

// A plan describes the records of one command.
type plan struct {
	records  int
	dueAfter func(sent int) time.Duration // nil for as fast as possible
	timeout  time.Duration
	limit    time.Duration
	mostLate int64
}

// send returns when all records that it has sent have arrived.
func (c *clients) send(p plan) sample {
	acknowledged := &latencies{limit: p.limit}
	received := acknowledged
	if c.consumer != nil {
		received = &latencies{limit: p.limit}
		c.received.Store(received)
	}
	onAcknowledged := func(record *kgo.Record, err error) {
		check(err)
		acknowledged.add(record)
		c.records.Put(record)
	}
	if len(interrupts) > 0 {
		<-interrupts
	}
	c.longestRequest.Store(0)
	start, sent := now(), 0
	for ; sent < p.records && received.late.Load() <= p.mostLate && now() < start+p.timeout && len(interrupts) == 0; sent++ {
		due := now()
		if p.dueAfter != nil {
			due = start + p.dueAfter(sent)
		}
		if early := due - now(); early > 0 {
			// A wakeup for each record would take the cores from the brokers.
			time.Sleep(inRealTime(max(early, time.Millisecond)))
		}
		c.producer.Produce(context.Background(), c.nextRecord(due), onAcknowledged)
	}
	acknowledged.await(sent)
	received.await(sent)
	result := sample{"seconds": (now() - start).Seconds(), "records": float64(sent), "late": float64(received.late.Load())}
	result["longest_request_ms"] = 1000 * time.Duration(c.longestRequest.Load() / *slowdown).Seconds()
	received.addPercentiles(result, "")
	acknowledged.addPercentiles(result, "produce_")
	return result
}

func (c *clients) nextRecord(due time.Duration) *kgo.Record {
	record := c.records.Get().(*kgo.Record)
	*record = kgo.Record{Key: record.Key, Value: record.Value}
	binary.BigEndian.PutUint64(record.Value, uint64(due))
	if record.Key != nil {
		binary.BigEndian.PutUint64(record.Key, rand.Uint64())
	}
	return record
}

// close commits the offsets, so that the next consumer of the topic reads only its own records.
func (c *clients) close() {
	if c.consumer != nil {
		check(c.consumer.CommitUncommittedOffsets(context.Background()))
		c.consumer.Close()
	}
	c.producer.Close()
}

// replay returns when it has read so many records, or after the timeout.
func replay(bootstrap, topic string, timeout time.Duration, records int) sample {
	consumer := newClient(bootstrap, kgo.ConsumeTopics(topic))
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(context.Background(), inRealTime(timeout))
	defer cancel()
	start := now()
	read := 0
	for read < records && ctx.Err() == nil {
		fetches := consumer.PollFetches(ctx)
		if ctx.Err() == nil {
			check(fetches.Err())
		}
		read += fetches.NumRecords()
	}
	return sample{"seconds": (now() - start).Seconds(), "records": float64(read)}
}

func duration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

func parse(arguments string, values ...any) {
	_, err := fmt.Sscan(arguments, values...)
	check(err)
}

func main() {
	flag.Parse()
	// The heap is small, so the default would collect it many times a second.
	debug.SetGCPercent(400)
	signal.Notify(interrupts, syscall.SIGUSR1)
	var connected *clients
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		command, arguments, _ := strings.Cut(input.Text(), " ")
		response := sample{}
		switch command {
		case "connect":
			var bootstrap, topic, keys, consumer string
			parse(arguments, &bootstrap, &topic, &keys, &consumer)
			connected = connect(bootstrap, topic, keys == "True", consumer == "True")
		case "send":
			var rate, seconds, limitMs float64
			var mostLate int64
			parse(arguments, &rate, &seconds, &limitMs, &mostLate)
			response = connected.send(plan{
				records:  int(rate * seconds),
				dueAfter: func(sent int) time.Duration { return duration(float64(sent) / rate) },
				timeout:  duration(1.1*seconds + 1),
				limit:    duration(limitMs / 1000),
				mostLate: mostLate,
			})
		case "flood":
			var seconds float64
			var records int
			parse(arguments, &seconds, &records)
			response = connected.send(plan{records: records, timeout: duration(seconds), limit: math.MaxInt64})
		case "replay":
			var bootstrap, topic string
			var seconds float64
			var records int
			parse(arguments, &bootstrap, &topic, &seconds, &records)
			response = replay(bootstrap, topic, duration(seconds), records)
		case "close":
			connected.close()
		default:
			log.Fatalf("unknown command %q", command)
		}
		check(json.NewEncoder(os.Stdout).Encode(response))
	}
}
