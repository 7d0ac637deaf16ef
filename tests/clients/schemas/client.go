// franz-go's pkg/sr: client BOOTSTRAP REGISTRY write | read COUNT | admin. See ../README.md.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

const guidHeader = "__value_schema_id"

var (
	ctx, cancel = context.WithTimeout(context.Background(), 30*time.Second)
	seeds       = kgo.SeedBrokers(strings.Split(os.Args[1], ",")...)
	registry    = must(sr.NewClient(sr.URLs(os.Args[2])))
	framing     sr.ConfluentHeader
)

func succeed(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	succeed(err)
	return value
}

func equal(actual, expected any) {
	if a, e := string(must(json.Marshal(actual))), string(must(json.Marshal(expected))); a != e {
		panic(a + " instead of " + e)
	}
}

func register(f format) (created sr.SubjectSchema) {
	var references []sr.SchemaReference
	for _, name := range []string{"Address", "Customer", "Order"} {
		file := strings.ToLower(name) + "." + f.extension
		subject := file
		if name == "Order" {
			subject = f.topic + "-value"
		}
		schema := sr.Schema{Schema: string(must(os.ReadFile(file))), Type: f.kind, References: references}
		created = must(registry.CreateSchema(ctx, subject, schema))
		references = []sr.SchemaReference{{Name: file, Subject: subject, Version: created.Version}}
		if f.kind == sr.TypeAvro {
			references[0].Name = "shop." + name
		}
	}
	return created
}

func write() {
	var first, second order
	orders := json.NewDecoder(must(os.Open("orders")))
	succeed(orders.Decode(&first))
	succeed(orders.Decode(&second))
	producer := must(kgo.NewClient(seeds))
	defer producer.Close()
	for _, f := range formats {
		created := register(f)
		symbols := writers(created.Schema)
		prefix := must(framing.AppendEncode(nil, created.ID, f.index))
		header := kgo.RecordHeader{Key: guidHeader, Value: must(framing.AppendEncodeGUID(nil, created.GUID, f.index))}
		succeed(producer.ProduceSync(ctx,
			&kgo.Record{Topic: f.topic, Value: append(prefix, f.encode(first, symbols)...)},
			&kgo.Record{Topic: f.topic, Value: f.encode(second, symbols), Headers: []kgo.RecordHeader{header}},
		).FirstErr())
	}
}

func decode(f format, record *kgo.Record) order {
	framed := record.Value
	for _, header := range record.Headers {
		if header.Key == guidHeader {
			framed = append(append([]byte{}, header.Value...), record.Value...)
		}
	}
	id, guid, payload, err := framing.DecodeIDOrGUID(framed)
	succeed(err)
	var schema sr.Schema
	if guid == "" {
		schema = must(registry.SchemaByID(ctx, id))
	} else {
		schema = must(registry.SchemaByGUID(ctx, guid)).Schema
	}
	equal(schema.Type, f.kind)
	referenced := schema
	for _, name := range []string{"customer.", "address."} {
		reference := referenced.References[0]
		equal(reference.Subject, name+f.extension)
		referenced = must(registry.SchemaByVersion(ctx, reference.Subject, reference.Version)).Schema
	}
	if f.index != nil {
		index, rest, err := framing.DecodeIndex(payload, len(f.index))
		succeed(err)
		equal(index, f.index)
		payload = rest
	}
	return f.decode(payload, writers(schema))
}

func read(count int) {
	for _, f := range formats {
		consumer := must(kgo.NewClient(seeds, kgo.ConsumeTopics(f.topic), kgo.FetchMaxWait(50*time.Millisecond)))
		for seen := 0; seen < count; {
			fetches := consumer.PollFetches(ctx)
			succeed(fetches.Err())
			for _, record := range fetches.Records() {
				fmt.Println(string(must(json.Marshal(decode(f, record)))))
				seen++
			}
		}
		consumer.Close()
	}
}

func main() {
	defer cancel()
	switch os.Args[3] {
	case "write":
		write()
	case "read":
		read(must(strconv.Atoi(os.Args[4])))
	default:
		admin()
	}
}
