// franz-go under the rule of ../../README.md.
package main

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/clients/rule"
)

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "raw": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

func main() { rule.Main(produce, consume) }

func connect(bootstrap []string, options ...kgo.Opt) *kgo.Client {
	if config, user, password := rule.Login(); config != nil {
		options = append(options, kgo.DialTLSConfig(config), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
	}
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(bootstrap...))...)
	rule.Must(err)
	return client
}

func produce(job rule.Job) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	admin := kadm.NewClient(connect(job.Bootstrap))
	_, err := admin.CreateTopic(ctx, rule.Partitions, 3, nil, job.Topic)
	rule.Must(err)
	admin.Close()
	for _, codec := range job.Codecs {
		client := connect(job.Bootstrap, kgo.ProducerBatchCompression(codecs[codec]), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerLinger(5*time.Millisecond), kgo.RequiredAcks(kgo.AllISRAcks()))
		for n := range rule.Records {
			r := job.Record(codec, n)
			record := &kgo.Record{Topic: job.Topic, Partition: int32(r.Partition), Timestamp: time.UnixMilli(r.Timestamp), Key: r.Key, Value: r.Value}
			for _, h := range r.Headers {
				record.Headers = append(record.Headers, kgo.RecordHeader{Key: h.Name, Value: h.Value})
			}
			client.Produce(ctx, record, func(_ *kgo.Record, err error) { rule.Must(err) })
		}
		rule.Must(client.Flush(ctx))
		client.Close()
	}
}

func consume(bootstrap []string, group string, topics []string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	admin := kadm.NewClient(connect(bootstrap))
	listed, err := admin.ListEndOffsets(ctx, topics...)
	rule.Must(err)
	rule.Must(listed.Error())
	admin.Close()
	ends := map[rule.Partition]int64{}
	listed.Each(func(end kadm.ListedOffset) {
		ends[rule.Partition{Topic: end.Topic, Number: int(end.Partition)}] = end.Offset
	})
	reading := rule.NewReading(topics, ends)
	reading.By(func(number int) rule.Member {
		client := connect(bootstrap, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topics...), kgo.HeartbeatInterval(500*time.Millisecond))
		return &member{number: number, client: client, reading: reading}
	})
}

type member struct {
	number   int
	client   *kgo.Client
	reading  *rule.Reading
	isPaused bool
}

func (m *member) Read() {
	if m.isPaused {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	fetches := m.client.PollRecords(ctx, 500)
	if err := fetches.Err(); !errors.Is(err, context.DeadlineExceeded) {
		rule.Must(err)
	}
	fetches.EachRecord(func(r *kgo.Record) {
		headers := []rule.Header{}
		for _, h := range r.Headers {
			headers = append(headers, rule.Header{Name: h.Key, Value: h.Value})
		}
		partition := rule.Partition{Topic: r.Topic, Number: int(r.Partition)}
		m.reading.Add(m.number, partition, r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value, headers)
	})
}

// Pause commits: by itself the client commits what it has polled when it polls again.
func (m *member) Pause() {
	rule.Must(m.client.CommitUncommittedOffsets(context.Background()))
	m.isPaused = true
}

func (m *member) Leave() {
	rule.Must(m.client.CommitUncommittedOffsets(context.Background()))
	m.client.Close()
}
