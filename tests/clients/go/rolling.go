package lifecycle

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"time"
)

// An Instance is a producer or a group member of the scenario rolling-migration. rolling_clients.py there has the commands and events.
type Instance struct {
	ID, Variant, Group string
	Bootstrap, Topics  []string
	// Running ends at the instance's stop command, and Alive at its kill command.
	Running, Alive context.Context
}

// Report prints an event of the instance.
func (i Instance) Report(event string, fields ...any) {
	fmt.Println(append([]any{event, i.ID}, fields...)...)
}

// ReportError prints err unless it is nil.
func (i Instance) ReportError(err error) {
	if err != nil {
		i.Report("error", strings.ReplaceAll(err.Error(), "\n", " "))
	}
}

// EachRecord calls send ten times a second, until the instance is stopped.
func (i Instance) EachRecord(send func(topic string, partition int32, value string)) {
	for n := 0; i.Running.Err() == nil; n++ {
		send(i.Topics[n%len(i.Topics)], int32(n%3), fmt.Sprintf("%s:%d:%d", i.ID, n, time.Now().UnixMilli()))
		time.Sleep(100 * time.Millisecond)
	}
}

// ServeInstances starts and stops instances, until the input ends.
func ServeInstances(produce, consume func(Instance) error) {
	roles := map[string]func(Instance) error{"produce": produce, "consume": consume}
	cancels := map[string]map[string]context.CancelFunc{"stop": {}, "kill": {}}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		if byID, exists := cancels[words[0]]; exists {
			byID[words[1]]()
			continue
		}
		instance := Instance{ID: words[1], Bootstrap: strings.Split(words[2], ","), Topics: strings.Split(words[3], ","),
			Variant: words[4], Group: words[5]}
		instance.Alive, cancels["kill"][instance.ID] = context.WithCancel(context.Background())
		instance.Running, cancels["stop"][instance.ID] = context.WithCancel(instance.Alive)
		go func() {
			instance.ReportError(roles[words[0]](instance))
			instance.Report("stopped")
		}()
	}
}
