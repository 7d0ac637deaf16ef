package lifecycle

import (
	"fmt"
	"strconv"
)

const exchanged = 1000 // records for each codec

// write is the `write` mode (see ../README.md).
func (r *run) write(topic string) error {
	for _, codec := range r.client.Codecs() {
		label := r.name + "-" + codec
		if err := r.client.Produce(topic, makeRecords(label, exchanged), codec, -1, false); err != nil {
			return err
		}
		fmt.Println(label, exchanged)
	}
	return nil
}

// read is the `read` mode.
func (r *run) read(topic, count string) error {
	total, err := strconv.Atoi(count)
	if err != nil {
		return err
	}
	records, err := r.client.Consume(topic, total, false)
	for _, record := range records {
		fmt.Printf("%s\t%d\t%d\t%s\t%s\n", r.name, record.Partition, record.Offset, record.Key, record.Value)
	}
	return err
}
