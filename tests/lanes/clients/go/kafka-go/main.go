// segmentio/kafka-go under the rule of ../../README.md.
package main

import (
	"context"
	"errors"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl/scram"

	"ottla/clients/rule"
)

var codecs = map[string]kafka.Compression{"gzip": kafka.Gzip, "snappy": kafka.Snappy, "lz4": kafka.Lz4, "zstd": kafka.Zstd}

// The library takes its defaults where these are nil.
var (
	transport kafka.RoundTripper
	dialer    *kafka.Dialer
)

func main() {
	if config, user, password := rule.Login(); config != nil {
		mechanism, err := scram.Mechanism(scram.SHA512, user, password)
		rule.Must(err)
		transport = &kafka.Transport{TLS: config, SASL: mechanism}
		dialer = &kafka.Dialer{Timeout: 10 * time.Second, TLS: config, SASLMechanism: mechanism}
	}
	rule.Main(produce, consume)
}

func produce(job rule.Job) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	client := &kafka.Client{Addr: kafka.TCP(job.Bootstrap...), Transport: transport}
	created, err := client.CreateTopics(ctx, &kafka.CreateTopicsRequest{
		Topics: []kafka.TopicConfig{{Topic: job.Topic, NumPartitions: rule.Partitions, ReplicationFactor: 3}}})
	rule.Must(err)
	rule.Must(created.Errors[job.Topic])
	for _, codec := range job.Codecs {
		// The balancer has no place for a partition beside the message, so it is told what the rule says.
		writer := &kafka.Writer{Addr: client.Addr, Topic: job.Topic, RequiredAcks: kafka.RequireAll, Compression: codecs[codec],
			BatchTimeout: 5 * time.Millisecond, BatchSize: 500, Transport: transport,
			Balancer: kafka.BalancerFunc(func(m kafka.Message, _ ...int) int { return int(m.Time.UnixMilli()-job.Time) % rule.Partitions })}
		var messages []kafka.Message
		for n := range rule.Records {
			r := job.Record(codec, n)
			m := kafka.Message{Key: r.Key, Value: r.Value, Time: time.UnixMilli(r.Timestamp)}
			for _, h := range r.Headers {
				m.Headers = append(m.Headers, kafka.Header{Key: h.Name, Value: h.Value})
			}
			messages = append(messages, m)
		}
		rule.Must(writer.WriteMessages(ctx, messages...))
		rule.Must(writer.Close())
	}
}

func consume(bootstrap []string, group string, topics []string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	client := &kafka.Client{Addr: kafka.TCP(bootstrap...), Transport: transport}
	ends := map[rule.Partition]int64{}
	for _, topic := range topics {
		asked := []kafka.OffsetRequest{}
		for p := range rule.Partitions {
			asked = append(asked, kafka.LastOffsetOf(p))
		}
		listed, err := client.ListOffsets(ctx, &kafka.ListOffsetsRequest{Topics: map[string][]kafka.OffsetRequest{topic: asked}})
		rule.Must(err)
		for _, end := range listed.Topics[topic] {
			rule.Must(end.Error)
			ends[rule.Partition{Topic: topic, Number: end.Partition}] = end.LastOffset
		}
	}
	reading := rule.NewReading(topics, ends)
	reading.By(func(number int) rule.Member {
		// As in its README, with several topics.
		reader := kafka.NewReader(kafka.ReaderConfig{
			Brokers:        bootstrap,
			Dialer:         dialer,
			GroupID:        group,
			GroupTopics:    topics,
			MaxBytes:       10e6, // 10MB
			CommitInterval: time.Second,
			MaxWait:        200 * time.Millisecond, // else it is 10 s until it leaves the group
		})
		return &member{number: number, reader: reader, reading: reading}
	})
}

type member struct {
	number   int
	reader   *kafka.Reader
	reading  *rule.Reading
	isPaused bool
}

func (m *member) Read() {
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	for n := 0; n < 500 && !m.isPaused; n++ {
		r, err := m.reader.FetchMessage(ctx)
		if errors.Is(err, context.DeadlineExceeded) {
			return
		}
		rule.Must(err)
		headers := []rule.Header{}
		for _, h := range r.Headers {
			headers = append(headers, rule.Header{Name: h.Key, Value: h.Value})
		}
		m.reading.Add(m.number, rule.Partition{Topic: r.Topic, Number: r.Partition}, r.Offset, r.Time.UnixMilli(), r.Key, r.Value, headers)
		rule.Must(m.reader.CommitMessages(context.Background(), r))
	}
}

func (m *member) Pause() { m.isPaused = true }
func (m *member) Leave() { rule.Must(m.reader.Close()) }
