// Produces numbered records with sarama's default acks and retries, until its input ends. Prints `ok N` or `failed N ERROR` for each.
package main

import (
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"
)

// Each retry refreshes the metadata from any broker. A producer that happens to choose a paused one waits, and uses up no retries.
const producers = 8

func main() {
	var numbers atomic.Int64
	var running sync.WaitGroup
	ended := make(chan struct{})
	for i := 0; i < producers; i++ {
		running.Add(1)
		go func() {
			defer running.Done()
			produce(&numbers, ended)
		}()
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
	close(ended)
	running.Wait()
}

func produce(numbers *atomic.Int64, ended <-chan struct{}) {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	producer, err := sarama.NewSyncProducer(strings.Split(os.Args[1], ","), config)
	if err != nil {
		log.Fatal(err)
	}
	defer producer.Close()
	for {
		number := strconv.FormatInt(numbers.Add(1), 10)
		message := &sarama.ProducerMessage{Topic: os.Args[2], Value: sarama.StringEncoder(number)}
		if _, _, err := producer.SendMessage(message); err != nil {
			fmt.Println("failed", number, err)
		} else {
			fmt.Println("ok", number)
		}
		select {
		case <-ended:
			return
		case <-time.After(40 * time.Millisecond):
		}
	}
}
