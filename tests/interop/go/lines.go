// Sends lines as records, or prints the values that a group reads. See ../lines.py.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func lines(role, address, topic string, timeoutMs []string) {
	ctx := context.Background()
	options := []kgo.Opt{kgo.SeedBrokers(address), kgo.DefaultProduceTopic(topic)}
	for _, each := range timeoutMs {
		timeout := must(time.ParseDuration(each + "ms"))
		options = append(options, kgo.RequestTimeoutOverhead(timeout), kgo.ProduceRequestTimeout(timeout))
	}
	if role == "produce" {
		client := must(kgo.NewClient(options...))
		for input := bufio.NewScanner(os.Stdin); input.Scan(); {
			client.Produce(ctx, kgo.StringRecord(input.Text()), nil)
		}
		must(0, client.Flush(ctx))
		return
	}
	client := must(kgo.NewClient(append(options, kgo.ConsumeTopics(topic), kgo.ConsumerGroup(topic))...))
	for {
		client.PollFetches(ctx).EachRecord(func(record *kgo.Record) { fmt.Println(string(record.Value)) })
	}
}
