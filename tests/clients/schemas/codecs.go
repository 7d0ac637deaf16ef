// An order in the three formats. pkg/sr leaves payloads to the application, and libraries for them would have to be compiled in CI.
package main

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
)

type order struct {
	Writer   string `json:"writer"`
	Quantity int64  `json:"quantity"`
	Customer struct {
		Name    string `json:"name"`
		Address struct {
			City string `json:"city"`
		} `json:"address"`
	} `json:"customer"`
}

type format struct {
	topic, extension string
	kind             sr.SchemaType
	index            []int // of the Protobuf message
	encode           func(o order, writers []string) []byte
	decode           func(payload []byte, writers []string) order
}

var formats = []format{
	{"avro", "avsc", sr.TypeAvro, nil, encodeAvro, decodeAvro},
	{"protobuf", "proto", sr.TypeProtobuf, []int{1}, encodeProtobuf, decodeProtobuf},
	{"json", "json", sr.TypeJSON, nil, encodeJSON, decodeJSON},
}

// writers returns the symbols of the enum, which are the schema's only words in capitals.
func writers(schema sr.Schema) []string {
	return regexp.MustCompile(`\b[A-Z][A-Z_0-9]+\b`).FindAllString(schema.Schema, -1)
}

func encodeAvro(o order, writers []string) []byte {
	out := binary.AppendVarint(nil, int64(slices.Index(writers, o.Writer)))
	out = binary.AppendVarint(out, o.Quantity)
	for _, text := range []string{o.Customer.Name, o.Customer.Address.City} {
		out = append(binary.AppendVarint(out, int64(len(text))), text...)
	}
	return out
}

func decodeAvro(payload []byte, writers []string) (o order) {
	in := bytes.NewBuffer(payload)
	number := func() int64 { return must(binary.ReadVarint(in)) }
	o.Writer = writers[number()]
	o.Quantity = number()
	o.Customer.Name = string(in.Next(int(number())))
	o.Customer.Address.City = string(in.Next(int(number())))
	equal(in.Len(), 0)
	return o
}

// Protobuf's wire types.
const varint, delimited = 0, 2

func encodeProtobuf(o order, writers []string) []byte {
	field := func(number byte, content []byte) []byte {
		return append(binary.AppendUvarint([]byte{number<<3 | delimited}, uint64(len(content))), content...)
	}
	return slices.Concat(
		binary.AppendUvarint([]byte{1<<3 | varint}, uint64(slices.Index(writers, o.Writer))),
		binary.AppendUvarint([]byte{2<<3 | varint}, uint64(o.Quantity)),
		field(3, append(field(1, []byte(o.Customer.Name)), field(2, field(1, []byte(o.Customer.Address.City)))...)),
	)
}

type protobufField struct {
	integer uint64
	content []byte
}

func protobufFields(message []byte) map[uint64]protobufField {
	fields := map[uint64]protobufField{}
	for in := bytes.NewBuffer(message); in.Len() > 0; {
		tag := must(binary.ReadUvarint(in))
		field := protobufField{integer: must(binary.ReadUvarint(in))}
		if tag&7 == delimited {
			field.content = in.Next(int(field.integer))
		}
		fields[tag>>3] = field
	}
	return fields
}

func decodeProtobuf(payload []byte, writers []string) (o order) {
	fields := protobufFields(payload)
	customer := protobufFields(fields[3].content)
	o.Writer = writers[fields[1].integer]
	o.Quantity = int64(fields[2].integer)
	o.Customer.Name = string(customer[1].content)
	o.Customer.Address.City = string(protobufFields(customer[2].content)[1].content)
	return o
}

func encodeJSON(o order, _ []string) []byte { return must(json.Marshal(o)) }

func decodeJSON(payload []byte, writers []string) (o order) {
	succeed(json.Unmarshal(payload, &o))
	equal(slices.Contains(writers, o.Writer), true)
	return o
}
