// The consumers of tests/lanes/share_speed.py. Each has its own client, accepts all records, and waits for the broker's answer.
//
// Whenever the number of confirmed records has changed, the program prints the seconds since 1970 and that number, at most every 5 ms.
// The consumers leave their group when standard input closes.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	bootstrap = flag.String("bootstrap", "", "addresses of brokers, with commas between them")
	group     = flag.String("group", "", "the share group")
	topic     = flag.String("topic", "", "the topic")
	consumers = flag.Int("consumers", 1, "the number of consumers")
	records   = flag.Int("records", 500, "records in one fetch")
	wait      = flag.Duration("wait", 500*time.Millisecond, "how long a fetch waits for records")
	pause     = flag.Duration("pause", 0, "the time between two polls")
	confirmed atomic.Int64
)

func main() {
	flag.Parse()
	running, stop := context.WithCancel(context.Background())
	var all sync.WaitGroup
	for range *consumers {
		all.Go(func() { consume(running) })
	}
	go report()
	io.Copy(io.Discard, os.Stdin)
	stop()
	all.Wait()
}

func consume(running context.Context) {
	var hasFailed atomic.Bool
	// With the default pauses between retries, the client would hide how soon a broker takes over.
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(*bootstrap, ",")...), kgo.ShareGroup(*group), kgo.ConsumeTopics(*topic),
		kgo.ShareMaxRecords(int32(*records)), kgo.ShareMaxRecordsStrict(), kgo.FetchMaxWait(*wait), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) { hasFailed.CompareAndSwap(false, !results.Ok()) }))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	for running.Err() == nil {
		fetches := client.PollFetches(running)
		client.MarkAcks(kgo.AckAccept)
		if client.FlushAcks(running) == nil && !hasFailed.Swap(false) {
			confirmed.Add(int64(fetches.NumRecords()))
		}
		time.Sleep(*pause)
	}
}

func report() {
	var last int64
	for range time.Tick(5 * time.Millisecond) {
		if now := confirmed.Load(); now != last {
			fmt.Printf("%.4f %d\n", float64(time.Now().UnixMicro())/1e6, now)
			last = now
		}
	}
}
