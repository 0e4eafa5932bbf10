// Lister lists the connections of the broker at its argument, for BenchmarkListing.
//
// Each input line is list or wide. The output line has the number of rows and the nanoseconds of the call.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/admin"
)

const widePage = 10_000 // as connections list --wide

func main() {
	if err := serve(context.Background(), os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "lister:", err)
		os.Exit(1)
	}
}

func serve(ctx context.Context, addr string) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), admin.Versions())
	if err != nil {
		return err
	}
	client, lines := admin.New(cl), bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		start := time.Now()
		rows, err := list(ctx, client, lines.Text() == "wide")
		if err != nil {
			return err
		}
		fmt.Fprintln(os.Stdout, rows, time.Since(start).Nanoseconds())
	}
	return lines.Err()
}

func list(ctx context.Context, cl *admin.Client, wide bool) (int, error) {
	if wide {
		rows, err := cl.DescribeConnections(ctx, admin.DescribeFilter{PageSize: widePage})
		return len(rows), err
	}
	rows, err := cl.ListClientConnections(ctx, admin.ListFilter{})
	return len(rows), err
}
