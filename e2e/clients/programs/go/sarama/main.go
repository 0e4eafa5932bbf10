// Sarama is the client test program for IBM's sarama.
package main

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"

	"github.com/brokerlab/brokerlab/e2e/clients/programs/go/internal/contract"
)

func main() {
	contract.Main(contract.Client{
		Name: "sarama", Version: contract.Dependency("github.com/IBM/sarama"),
		Metadata: metadata, Admin: admin, Produce: produce, Transact: transact, Consume: consume,
		Open: open, Stream: stream, Describe: describe,
	})
}

func configure(r contract.Request) (*sarama.Config, error) {
	c := sarama.NewConfig()
	c.Version = sarama.V4_0_0_0
	if r.ClientID != "" {
		c.ClientID = r.ClientID
	}
	c.Producer.RequiredAcks = sarama.WaitForAll
	c.Producer.Idempotent, c.Net.MaxOpenRequests = true, 1
	c.Producer.Return.Successes, c.Producer.Return.Errors = true, true
	c.Consumer.Return.Errors = true
	c.Consumer.Offsets.Initial = sarama.OffsetOldest
	if !r.DefaultIsolation {
		c.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	config, err := r.TLS()
	if err != nil {
		return nil, err
	}
	if config != nil {
		c.Net.TLS.Enable, c.Net.TLS.Config = true, config
	}
	if r.Authenticated() {
		c.Net.SASL.Enable, c.Net.SASL.User, c.Net.SASL.Password = true, r.User, r.Password
		c.Net.SASL.Mechanism = sarama.SASLMechanism(r.Mechanism)
		switch r.Mechanism {
		case "SCRAM-SHA-256":
			c.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &conversation{hash: scram.SHA256} }
		case "SCRAM-SHA-512":
			c.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &conversation{hash: scram.SHA512} }
		}
	}
	return c, nil
}

// conversation implements sarama.SCRAMClient, which sarama leaves to its users.
type conversation struct {
	hash scram.HashGeneratorFcn
	*scram.ClientConversation
}

func (c *conversation) Begin(user, password, authzID string) error {
	client, err := c.hash.NewClient(user, password, authzID)
	if err != nil {
		return err
	}
	c.ClientConversation = client.NewConversation()
	return nil
}

// runUntilDone runs f and returns its error, or returns early when ctx ends and leaves f running. It is needed because
// sarama's calls take no context.
func runUntilDone(ctx context.Context, f func() error) error {
	ended := make(chan error, 1)
	go func() { ended <- f() }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func metadata(_ context.Context, r contract.Request) (contract.Fields, error) {
	config, err := configure(r)
	if err != nil {
		return nil, err
	}
	c, err := sarama.NewClient(r.Seeds(), config)
	if err != nil {
		return nil, err
	}
	defer contract.Close(c)
	return contract.Fields{"brokers": len(c.Brokers())}, nil
}

func admin(_ context.Context, r contract.Request) (contract.Fields, error) {
	config, err := configure(r)
	if err != nil {
		return nil, err
	}
	a, err := sarama.NewClusterAdmin(r.Seeds(), config)
	if err != nil {
		return nil, err
	}
	defer contract.Close(a)
	if err = a.CreateTopic(r.Topic, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}, false); err != nil {
		return nil, fmt.Errorf("create: %w", err)
	}
	topics, err := a.DescribeTopics([]string{r.Topic})
	if err != nil {
		return nil, fmt.Errorf("describe: %w", err)
	}
	if len(topics) != 1 || topics[0].Err != sarama.ErrNoError || len(topics[0].Partitions) != 1 {
		return nil, fmt.Errorf("describe: %d topics, %v", len(topics), topics)
	}
	if err := a.DeleteTopic(r.Topic); err != nil {
		return nil, fmt.Errorf("delete: %w", err)
	}
	return nil, nil
}

func records(r contract.Request, prefix string) []*sarama.ProducerMessage {
	messages := make([]*sarama.ProducerMessage, r.Count)
	for i := range messages {
		messages[i] = &sarama.ProducerMessage{Topic: r.Topic, Value: sarama.StringEncoder(prefix + r.Value(i))}
	}
	return messages
}

// send sends records. sarama's error for several records has only the number of failures, so send returns the first
// record's error.
func send(p sarama.SyncProducer, records []*sarama.ProducerMessage) error {
	err := p.SendMessages(records)
	if all, ok := errors.AsType[sarama.ProducerErrors](err); ok && len(all) > 0 {
		return all[0].Err
	}
	return err
}

func produce(_ context.Context, r contract.Request) (contract.Fields, error) {
	config, err := configure(r)
	if err != nil {
		return nil, err
	}
	p, err := sarama.NewSyncProducer(r.Seeds(), config)
	if err != nil {
		return nil, err
	}
	defer contract.Close(p)
	if err := send(p, records(r, "")); err != nil {
		return nil, err
	}
	return contract.Fields{"produced": r.Count, "idempotent": true}, nil
}

func stream(_ context.Context, r contract.Request, done func(error)) (contract.Producer, error) {
	config, err := configure(r)
	if err != nil {
		return contract.Producer{}, err
	}
	config.Producer.Idempotent = false
	config.Net.MaxOpenRequests = sarama.NewConfig().Net.MaxOpenRequests
	config.Producer.Retry.Max = contract.ManyRetries
	config.Metadata.Retry.Max = contract.ManyRetries
	p, err := sarama.NewAsyncProducer(r.Seeds(), config)
	if err != nil {
		return contract.Producer{}, err
	}
	var reporting, pending sync.WaitGroup
	reporting.Go(func() {
		for range p.Successes() {
			done(nil)
			pending.Done()
		}
	})
	reporting.Go(func() {
		for failure := range p.Errors() {
			done(failure.Err)
			pending.Done()
		}
	})
	return contract.Producer{
		Send: func(value string) {
			pending.Add(1)
			p.Input() <- &sarama.ProducerMessage{Topic: r.Topic, Value: sarama.StringEncoder(value)}
		},
		Finish: func() error {
			pending.Wait() // closing the producer fails a batch that is being retried
			p.AsyncClose()
			reporting.Wait()
			return nil
		},
	}, nil
}

func transact(_ context.Context, r contract.Request) (contract.Fields, error) {
	config, err := configure(r)
	if err != nil {
		return nil, err
	}
	config.Producer.Transaction.ID = r.TxID
	p, err := sarama.NewSyncProducer(r.Seeds(), config)
	if err != nil {
		return nil, err
	}
	defer contract.Close(p)
	for prefix, end := range map[string]func() error{"": p.CommitTxn, contract.Aborted: p.AbortTxn} {
		if err := p.BeginTxn(); err != nil {
			return nil, fmt.Errorf("begin: %w", err)
		}
		if err := send(p, records(r, prefix)); err != nil {
			return nil, fmt.Errorf("send: %w", err)
		}
		if err := end(); err != nil {
			return nil, fmt.Errorf("end: %w", err)
		}
	}
	return contract.Fields{"committed": r.Count, "aborted": r.Count}, nil
}

// handler sends the values that a group member consumes to a channel.
type handler struct {
	values chan string
	joined chan struct{}
	once   sync.Once
}

func (h *handler) Setup(sarama.ConsumerGroupSession) error {
	h.once.Do(func() { close(h.joined) })
	return nil
}

func (*handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (h *handler) ConsumeClaim(s sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		select {
		case m, ok := <-claim.Messages():
			if !ok {
				return nil
			}
			select {
			case h.values <- string(m.Value):
				s.MarkMessage(m, "")
			case <-s.Context().Done():
				return nil
			}
		case <-s.Context().Done():
			return nil
		}
	}
}

// startMember consumes a topic as a member of a group until ctx ends. It returns a channel that receives the errors.
func startMember(ctx context.Context, g sarama.ConsumerGroup, topic string, h *handler) <-chan error {
	failed := make(chan error, 100)
	report := func(err error) {
		if err == nil || errors.Is(err, sarama.ErrClosedConsumerGroup) {
			return
		}
		select {
		case failed <- err:
		default: // drop the error if the channel is full
		}
	}
	go func() {
		for err := range g.Errors() {
			report(err)
		}
	}()
	go func() {
		for ctx.Err() == nil {
			err := g.Consume(ctx, []string{topic}, h)
			report(err)
			if errors.Is(err, sarama.ErrClosedConsumerGroup) {
				return
			}
		}
	}()
	return failed
}

func consume(ctx context.Context, r contract.Request) (contract.Fields, error) {
	config, err := configure(r)
	if err != nil {
		return nil, err
	}
	g, err := sarama.NewConsumerGroup(r.Seeds(), r.Group, config)
	if err != nil {
		return nil, err
	}
	defer contract.Close(g)
	h := &handler{values: make(chan string), joined: make(chan struct{})}
	inner, cancel := context.WithCancel(ctx)
	defer cancel()
	failed := startMember(inner, g, r.Topic, h)
	var seen contract.Seen
	for seen.Count < r.Count {
		select {
		case v := <-h.values:
			seen.Add(v)
		case err := <-failed:
			return nil, err
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return seen.Fields(), nil
}

// session is a producer and a group consumer.
type session struct {
	topic  string
	p      sarama.SyncProducer
	g      sarama.ConsumerGroup
	h      *handler
	failed <-chan error
	cancel context.CancelFunc
}

// open creates the producer and the group consumer for the "loop" operation, and starts consuming in the background.
func open(ctx context.Context, r contract.Request) (contract.Session, error) {
	config, err := configure(r)
	if err != nil {
		return nil, err
	}
	s := &session{topic: r.Topic, h: &handler{values: make(chan string, 10_000), joined: make(chan struct{})}}
	err = runUntilDone(ctx, func() error {
		p, err := sarama.NewSyncProducer(r.Seeds(), config) //nolint:govet // shadow: the closure may outlive this call, so it has its own err
		if err != nil {
			return fmt.Errorf("producer: %w", err)
		}
		g, err := sarama.NewConsumerGroup(r.Seeds(), r.Group, config)
		if err != nil {
			_ = p.Close()
			return fmt.Errorf("consumer: %w", err)
		}
		s.p, s.g = p, g
		return nil
	})
	if err != nil {
		return nil, err
	}
	inner, cancel := context.WithCancel(context.Background())
	s.cancel, s.failed = cancel, startMember(inner, s.g, r.Topic, s.h) //nolint:contextcheck // the consumer must keep running after ctx has ended
	return s, nil
}

func (s *session) Round(ctx context.Context, value string) error {
	err := runUntilDone(ctx, func() error {
		_, _, err := s.p.SendMessage(&sarama.ProducerMessage{Topic: s.topic, Value: sarama.StringEncoder(value)})
		return err
	})
	if err != nil {
		return fmt.Errorf("produce: %w", err)
	}
	for {
		select {
		case v := <-s.h.values:
			if v == value {
				return nil
			}
		case err := <-s.failed:
			return fmt.Errorf("consume: %w", err)
		case <-ctx.Done():
			return fmt.Errorf("consume: %w", ctx.Err())
		}
	}
}

func (s *session) Close() {
	s.cancel()
	go func() { _, _ = s.g.Close(), s.p.Close() }()
}

func describe(err error) (string, *bool) {
	if e, ok := errors.AsType[sarama.KError](err); ok {
		return fmt.Sprintf("KError %d", int16(e)), nil
	}
	return "", nil
}
