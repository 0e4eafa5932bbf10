package admin_test

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/admin"
)

// List alice's connections, with the broker and the start time of each.
func Example() {
	cl, err := kgo.NewClient(kgo.SeedBrokers("localhost:9092"), admin.Versions())
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return
	}
	defer cl.Close()
	alice := "User:alice"
	rows, err := admin.New(cl).ListClientConnections(context.Background(), admin.ListFilter{Principal: &alice})
	for i := range rows { // the rows are valid even if some brokers failed
		r := &rows[i]
		fmt.Println(r.NodeID, r.ClientAddress, r.ConnectedSince)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
}

// Print the limits that are reached, and what would happen to the next connection on each listener.
func ExampleClient_DescribeLimits() {
	cl, err := kgo.NewClient(kgo.SeedBrokers("localhost:9092"), admin.Versions())
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return
	}
	defer cl.Close()
	responses, err := admin.New(cl).DescribeLimits(context.Background(), admin.LimitsFilter{})
	for _, resp := range responses { // the responses are valid even if some brokers failed
		for i := range resp.Limits {
			if l := &resp.Limits[i]; l.InUse >= float64(l.Value) {
				fmt.Printf("broker %d: %s %s of %d, set by %s (%s)\n", resp.NodeID, l.ListenerName, l.Name, l.Value, l.SetBy, l.Source)
			}
		}
		for i := range resp.Listeners {
			fmt.Println(resp.NodeID, resp.Listeners[i].ListenerName, resp.Listeners[i].Next.Outcome)
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
}

// Free ten slots of a listener on each broker. A dry run first shows which connections would be closed.
func ExampleClient_CloseConnections() {
	cl, err := kgo.NewClient(kgo.SeedBrokers("localhost:9092"), admin.Versions())
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return
	}
	defer cl.Close()
	adm, listener := admin.New(cl), "SSL"
	for _, dryRun := range []bool{true, false} {
		responses, err := adm.CloseConnections(context.Background(), admin.CloseFilter{Listener: &listener, Most: 10, DryRun: dryRun})
		for _, resp := range responses {
			for i := range resp.Connections {
				fmt.Println(dryRun, resp.NodeID, resp.Connections[i].ConnectionID, resp.Connections[i].Principal)
			}
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return
		}
	}
}

// Find out why the client at 10.0.0.7 had to wait.
func ExampleClient_DescribeConnectionTimeline() {
	cl, err := kgo.NewClient(kgo.SeedBrokers("localhost:9092"), admin.Versions())
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return
	}
	defer cl.Close()
	address := "10.0.0.7"
	responses, err := admin.New(cl).DescribeConnectionTimeline(context.Background(), admin.TimelineFilter{Address: &address})
	for _, resp := range responses {
		for i := range resp.Connections {
			for _, e := range resp.Connections[i].Events {
				fmt.Println(resp.NodeID, time.UnixMicro(e.At), e.Name, time.Duration(e.Micros)*time.Microsecond, e.Limit, e.CountedBy)
			}
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
}
