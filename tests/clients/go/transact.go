package lifecycle

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// transact plays one transaction after the other, the second of three aborted, while brokers come and go; until a line of input says
// `done`.
func (r *run) transact(topic string) {
	var done atomic.Bool
	go func() {
		for lines := bufio.NewScanner(os.Stdin); lines.Scan() && lines.Text() != "done"; {
		}
		done.Store(true)
	}()
	var sent []Record
	number, committed, longest := 0, 0, time.Duration(0)
	r.check("transactions: none failed", func() error {
		transaction, err := r.client.(Transactional).Transactional(topic, topic)
		if err != nil {
			return err
		}
		for ; !done.Load() || number%3 != 0; number++ { // the last one is committed
			records, start := makeRecords(fmt.Sprintf("transaction-%d", number), 10), time.Now()
			ended, err := transaction(records, number%3 != 1)
			if err != nil {
				return fmt.Errorf("transaction %d: %w", number, err)
			}
			if ended {
				sent = append(sent, records...)
				committed++
			}
			if number == 0 {
				fmt.Println("workload started")
			}
			longest = max(longest, time.Since(start))
		}
		return nil
	})
	if r.failed {
		return // what became of that transaction nobody knows
	}
	what := fmt.Sprintf("%d of %d transactions were committed, the longest took %d ms", committed, number, longest.Milliseconds())
	r.check(what+": every acknowledged record is there, and no other [INTEGRITY]", func() error {
		found, err := r.client.Consume(topic, len(sent), true)
		if err != nil {
			return err
		}
		return compare(sent, found)
	})
}

// compare that all came back once, each partition in the order of the transactions.
func compare(sent, found []Record) error {
	missing, last := map[string]bool{}, map[int32]int{}
	for _, record := range sent {
		missing[record.Value] = true
	}
	for _, record := range found {
		if !missing[record.Value] {
			return fmt.Errorf("it is there twice, or was aborted: %+v", record)
		}
		delete(missing, record.Value)
		number, _ := strconv.Atoi(strings.TrimPrefix(strings.Fields(record.Value)[0], "transaction-"))
		if number < last[record.Partition] {
			return fmt.Errorf("after transaction %d: %+v", last[record.Partition], record)
		}
		last[record.Partition] = number
	}
	if len(missing) > 0 {
		return fmt.Errorf("%d of %d are missing", len(missing), len(sent))
	}
	return nil
}
