// A worker of a share group with franz-go. ../../share/README.md describes its jobs and its output.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Whether an acknowledgement has failed since the last flush.
var hasFailed atomic.Bool

func main() {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.ShareGroup(os.Args[2]), kgo.ConsumeTopics(os.Args[3]),
		kgo.ShareMaxRecords(20), kgo.ShareMaxRecordsStrict(), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if !results.Ok() {
				log.Print(results.Error())
				hasFailed.Store(true)
			}
		}))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	running, stop := context.WithCancel(context.Background())
	go func() {
		io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	for running.Err() == nil {
		fetches := client.PollFetches(running)
		fetches.EachError(func(_ string, _ int32, err error) { log.Print(err) })
		fetches.EachRecord(func(job *kgo.Record) { note("got", job) })
		fetches.EachRecord(func(job *kgo.Record) { process(client, job) })
		confirm(client, fetches.Records()...)
	}
}

func process(client *kgo.Client, job *kgo.Record) {
	steps := strings.Fields(string(job.Value))[1]
	event, status := "accept", kgo.AckAccept
	switch steps[min(int(job.DeliveryCount()), len(steps))-1] {
	case 'r':
		event, status = "release", kgo.AckRelease
	case 'x':
		event, status = "reject", kgo.AckReject
	case 's':
		time.Sleep(3 * time.Second)
	case 'n':
		note("renew", job)
		job.Ack(kgo.AckRenew)
		if client.FlushAcks(context.Background()) == nil && !hasFailed.Load() {
			note("confirmed", job)
		}
	}
	note(event, job)
	job.Ack(status)
}

func confirm(client *kgo.Client, jobs ...*kgo.Record) {
	if client.FlushAcks(context.Background()) == nil && !hasFailed.Swap(false) {
		for _, job := range jobs {
			note("confirmed", job)
		}
	}
}

func note(event string, job *kgo.Record) {
	fmt.Println(time.Now().UnixMicro(), event, strings.Fields(string(job.Value))[0], job.DeliveryCount())
}
