//go:build ignore

// A franz-go producer that prints the result of each record. Its arguments are a broker and a topic.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Args[1]), kgo.DefaultProduceTopic(os.Args[2]), kgo.RecordDeliveryTimeout(time.Minute))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	lost := 0
	for ; running.Err() == nil; time.Sleep(200 * time.Millisecond) {
		record, err := client.ProduceSync(context.Background(), kgo.StringRecord("order")).First()
		if err != nil {
			lost++
			fmt.Println("lost a record:", err)
			continue
		}
		fmt.Println("sent offset", record.Offset)
	}
	fmt.Println(lost, "records were lost")
}
