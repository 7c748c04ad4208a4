// The ordinary calls of franz-go, a client in Go. See ../test_calls.py.
// With the name of a group as the third argument, it is a member of that.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const noon = 1_700_000_000_000

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// until asks again as long as the answer is another one: a change may take a moment to arrive.
func until[T comparable](wanted T, ask func() T) T {
	deadline := time.Now().Add(10 * time.Second)
	for {
		answer := ask()
		if answer == wanted || time.Now().After(deadline) {
			return answer
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func main() {
	if role := os.Args[1]; role == "produce" || role == "consume" {
		lines(role, os.Args[2], os.Args[3], os.Args[4:])
		return
	}
	address, topic := os.Args[1], os.Args[2]
	if len(os.Args) > 3 && os.Args[3] == "--transactions" {
		transactions(address, topic)
		return
	}
	if len(os.Args) > 3 {
		member(address, topic, os.Args[3])
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	client := must(kgo.NewClient(
		kgo.SeedBrokers(address),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}),
		kgo.FetchMaxWait(20*time.Millisecond),
		// The topic does not exist yet. By default the client would look again after five minutes.
		kgo.MetadataMinAge(100*time.Millisecond),
		kgo.MetadataMaxAge(time.Second),
	))
	defer client.Close()
	admin := kadm.NewClient(client)

	retention := "100000"
	configs := map[string]*string{"retention.ms": &retention}
	must(admin.CreateTopic(ctx, 2, 1, configs, topic))
	partitions := func() int { return len(must(admin.ListTopics(ctx, topic))[topic].Partitions) }
	fmt.Println("topic:", until(2, partitions), "partitions")

	cluster := must(admin.BrokerMetadata(ctx))
	broker := cluster.Brokers[0]
	fmt.Printf("cluster: broker %d at %s:%d\n", broker.NodeID, broker.Host, broker.Port)

	fmt.Print("produced:")
	for index, value := range []string{"a", "b", "c"} {
		at := time.UnixMilli(noon + int64(index)*1000)
		record := &kgo.Record{Topic: topic, Partition: 0, Value: []byte(value), Timestamp: at}
		fmt.Print(" ", must(client.ProduceSync(ctx, record).First()).Offset)
	}
	fmt.Print("\nfetched:")
	for count := 0; count < 3; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			panic(err)
		}
		fetches.EachRecord(func(record *kgo.Record) {
			fmt.Print(" ", string(record.Value))
			count++
		})
	}
	offset := func(listed kadm.ListedOffsets, err error) int64 {
		found, _ := must(listed, err).Lookup(topic, 0)
		return found.Offset
	}
	earliest, latest := offset(admin.ListStartOffsets(ctx, topic)), offset(admin.ListEndOffsets(ctx, topic))
	fmt.Printf("\noffsets: %d to %d, ", earliest, latest)
	fmt.Println("by time", offset(admin.ListOffsetsAfterMilli(ctx, noon+500, topic)))

	config := func() string {
		described := must(must(admin.DescribeTopicConfigs(ctx, topic)).On(topic, nil))
		for _, each := range described.Configs {
			if each.Key == "retention.ms" {
				return each.MaybeValue()
			}
		}
		return ""
	}
	fmt.Println("config:", config())
	retention = "200000"
	change := kadm.AlterConfig{Op: kadm.SetConfig, Name: "retention.ms", Value: &retention}
	must(must(admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{change}, topic)).On(topic, nil))
	fmt.Println("altered config:", until(retention, config))

	must(must(admin.UpdatePartitions(ctx, 3, topic)).On(topic, nil))
	fmt.Println("added a partition:", until(3, partitions))
	must(admin.DeleteTopic(ctx, topic))
	exists := func() bool { return must(admin.ListTopics(ctx)).Has(topic) }
	fmt.Println("topic exists:", until(false, exists))
}
