package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
)

// offered is the highest version that a running broker advertises, by API key.
type offered map[int16]int16

// versions returns the part of a's versions that the broker serves. The lowest is the contract's: like Kafka, the broker
// advertises Produce from version 0 and serves it from 3.
func (o offered) versions(a *contract) string {
	highest, ok := o[a.key]
	lowest, _, _ := strings.Cut(a.versions, "-")
	switch text := strconv.Itoa(int(highest)); {
	case !ok:
		return "none"
	case text != lowest:
		return lowest + "-" + text
	}
	return lowest
}

// askBroker starts a broker on the loopback interface and sends it ApiVersions.
func askBroker(ctx context.Context, properties ...string) (_ offered, err error) {
	properties = append(properties, "node.id=1", "listeners=PLAINTEXT://127.0.0.1:0", "kernel.accounting=off", "client.config.policy.class.name=log")
	cfg, err := broker.LoadConfig("", properties, true) //nolint:contextcheck // it takes none, and these properties need no lookup
	if err != nil {
		return nil, err
	}
	b, err := broker.New(cfg, broker.WithStart(ctx), broker.WithLog(slog.New(slog.DiscardHandler))) //nolint:contextcheck // WithStart passes it
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() { served <- b.Serve(ctx) }()
	defer func() {
		stop()
		err = errors.Join(err, <-served)
	}()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr("PLAINTEXT").String()))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "reference", "1"
	resp, err := req.RequestWith(ctx, client.SeedBrokers()[0])
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("request API versions: %w", err)
	}
	o := offered{}
	for _, k := range resp.ApiKeys {
		o[k.ApiKey] = k.MaxVersion
	}
	return o, nil
}

// askSharedEngine is [askBroker] for a broker in front of a brokerlab engine.
func askSharedEngine(ctx context.Context) (o offered, err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	ready, served := make(chan string, 1), make(chan error, 1)
	cfg := broker.EngineConfig{Nodes: 1, Listen: "127.0.0.1:0", Ready: func(bootstrap, _ string) { ready <- bootstrap }}
	go func() { served <- broker.ServeEngine(ctx, cfg) }()
	select {
	case err = <-served:
		return nil, errors.Join(err, ctx.Err())
	case address := <-ready:
		o, err = askBroker(ctx, "engine.bootstrap.servers="+address)
		stop()
		return o, errors.Join(err, <-served)
	}
}
