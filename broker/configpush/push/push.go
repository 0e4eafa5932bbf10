package push

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/configpush"
)

// The client properties that KIP-1324 defines.
const (
	EnableKey      = "enable.config.push"
	AllowedKeysKey = "config.push.allowed.keys"
)

// Config controls what a client pushes. The zero value has the defaults of KIP-1324.
type Config struct {
	// Disable corresponds to enable.config.push=false. The client then does not even check whether the broker supports
	// pushes.
	Disable bool
	// AllowedKeys corresponds to config.push.allowed.keys: the Kafka names of the configs to push. Nil selects the
	// built-in lists, and an empty slice pushes nothing. Configs that have no franz-go option, or that may be secrets,
	// are omitted.
	AllowedKeys []string
	// Key is the API key of PushConfig. With 0, the hook uses key 95 and pushes only to brokerlab's brokers, because
	// another broker may use that key for a different API. With any other value, 95 included, it pushes to any broker
	// that lists the key.
	Key int16
	// Timeout limits the total time of the hook's requests on a connection. 0 means the client's
	// RequestTimeoutOverhead.
	Timeout time.Duration
	// OnResult, if not nil, is called once with the result of the push. It runs while kgo sets up the connection or, if
	// no request is needed, inside kgo.NewClient. It must therefore not wait for the client.
	OnResult func(Result)
}

// ParseConfig builds a Config from the properties [EnableKey] and [AllowedKeysKey]. It ignores all other properties.
func ParseConfig(properties map[string]string) (Config, error) {
	var c Config
	if text, ok := properties[EnableKey]; ok {
		enable, err := strconv.ParseBool(strings.ToLower(strings.TrimSpace(text)))
		if err != nil {
			return Config{}, fmt.Errorf("%s: invalid value %q (allowed: true, false)", EnableKey, text)
		}
		c.Disable = !enable
	}
	if text, ok := properties[AllowedKeysKey]; ok {
		c.AllowedKeys = []string{}
		for key := range strings.SplitSeq(text, ",") {
			if key = strings.TrimSpace(key); key != "" {
				c.AllowedKeys = append(c.AllowedKeys, key)
			}
		}
	}
	return c, nil
}

// Outcome is the way in which a client's push ended.
type Outcome string

const (
	// Accepted means that the broker accepted the push.
	Accepted Outcome = "accepted"
	// Refused means that the broker returned an error code: see [Result.Code].
	Refused Outcome = "refused"
	// Failed means that there was no valid response: see [Result.Err].
	Failed Outcome = "failed"
	// Unsupported means that no push was sent, because the broker does not list PushConfig or is not brokerlab's (see
	// [Config.Key]).
	Unsupported Outcome = "unsupported"
	// TooLarge means that no push was sent, because it exceeds [configpush.DefaultMaxBytes].
	TooLarge Outcome = "too large"
	// Nothing means that no push was sent, because there were no configs to push.
	Nothing Outcome = "nothing to send"
	// Disabled means that no push was sent, because [Config.Disable] is set.
	Disabled Outcome = "disabled"
)

// Result holds the outcome and the details of a client's push.
type Result struct {
	Outcome Outcome
	Bytes   int // [configpush.Size] of Entries, even if they were not sent
	// Entries are the configs that were selected for the push. They must not be modified.
	Entries []configpush.Entry
	// Withheld lists the keys that were omitted because their names or values suggest secrets.
	Withheld []string
	// Took is how long the push delayed the client's first call, or 0 if no connection was used.
	Took time.Duration
	// Broker is the broker whose connection was used, or zero if none was.
	Broker  kgo.BrokerMetadata
	Code    int16  // Kafka error code if the outcome is Refused
	Message string // the broker's error message, unescaped; "" if it sent none
	Err     error  // the error if the outcome is Failed
}

// Hook pushes the configuration of one client. Pass it to kgo.WithHooks. It is safe for concurrent use.
type Hook struct {
	config   Config
	pushLock chan struct{} // held by the connection that pushes; a channel, so that waiting can be canceled
	done     atomic.Bool   // set when the result is final

	mu     sync.Mutex // guards client and result
	client *kgo.Client
	result Result
}

var (
	_ kgo.HookNewClient     = (*Hook)(nil)
	_ kgo.HookBrokerConnect = (*Hook)(nil)
)

// New returns a hook for one client. Each client needs its own hook.
func New(c Config) *Hook { return &Hook{config: c, pushLock: make(chan struct{}, 1)} }

// Result returns the result of the push, and whether it is final.
func (h *Hook) Result() (Result, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.result, h.done.Load()
}

// OnNewClient collects the configs to push from the client's options. kgo calls it when it creates the client. If
// pushing is disabled, or the configs are empty or too large, the result becomes final here and no push follows. If the
// hook already belongs to another client, it only logs a warning.
func (h *Hook) OnNewClient(cl *kgo.Client) {
	h.mu.Lock()
	hasOtherClient := h.client != nil
	if !hasOtherClient {
		h.client = cl
	}
	h.mu.Unlock()
	if hasOtherClient {
		logWarning(cl, "a push.Hook serves only one client: this client's configuration is not pushed")
		return
	}
	if h.config.Disable {
		h.finish(&Result{Outcome: Disabled})
		return
	}
	entries, withheld := collectEntries(cl, &h.config)
	result := Result{Entries: entries, Withheld: withheld, Bytes: configpush.Size(entries)}
	if len(withheld) > 0 {
		logWarning(cl, "configs that may be secrets are not pushed", "keys", withheld)
	}
	switch {
	case len(entries) == 0:
		result.Outcome = Nothing
	case result.Bytes > configpush.DefaultMaxBytes:
		result.Outcome = TooLarge
		logWarning(cl, "the configuration is too large to be pushed",
			"bytes", result.Bytes, "max", configpush.DefaultMaxBytes)
	default: // OnBrokerConnect sends the entries and completes the result
		h.mu.Lock()
		h.result = result
		h.mu.Unlock()
		return
	}
	h.finish(&result)
}

// OnBrokerConnect sends the push on the first connection that is ready, and stores the result. kgo calls it before it
// uses a new connection. Connections that become ready in the meantime wait until the push has ended. If the push
// fails, the connection is closed, because it may have an unread response.
func (h *Hook) OnBrokerConnect(meta kgo.BrokerMetadata, _ time.Duration, conn net.Conn, err error) {
	if err != nil || conn == nil || h.done.Load() {
		return
	}
	h.mu.Lock()
	cl, result := h.client, h.result
	h.mu.Unlock()
	if cl == nil || mayHaveReader(cl, meta) {
		return
	}
	select {
	case h.pushLock <- struct{}{}:
	case <-cl.Context().Done():
		return
	}
	defer func() { <-h.pushLock }()
	if h.done.Load() {
		return
	}
	result.Broker = meta
	start := time.Now()
	pushAttempted := h.push(cl, conn, &result)
	if !pushAttempted && errors.Is(result.Err, net.ErrClosed) {
		return // kgo had already closed the connection; push on the next one
	}
	result.Took = time.Since(start)
	if result.Outcome == Failed {
		_ = conn.Close() // kgo opens a new connection
	}
	logResult(cl, &result)
	h.finish(&result)
}

// mayHaveReader reports whether kgo may already be reading from the connection, and so would consume the hook's
// responses. kgo reads early for a producer with acks=0, except on connections to seed brokers, which have negative
// node IDs. The client's first connection is to a seed broker, so such a producer can still push.
func mayHaveReader(cl *kgo.Client, meta kgo.BrokerMetadata) bool {
	return cl.OptValue(kgo.RequiredAcks) == kgo.NoAck() && meta.NodeID >= 0
}

// finish stores the final result and calls Config.OnResult.
func (h *Hook) finish(r *Result) {
	h.mu.Lock()
	h.result = *r
	h.done.Store(true)
	h.mu.Unlock()
	if h.config.OnResult != nil {
		h.config.OnResult(*r)
	}
}

// logResult logs the outcome of a push to the client's kgo logger.
func logResult(cl *kgo.Client, r *Result) {
	broker := kgo.NodeName(r.Broker.NodeID)
	switch r.Outcome {
	case Accepted:
		logAt(cl, kgo.LogLevelInfo, "the client's configuration was pushed", "broker", broker, "bytes", r.Bytes,
			"took", r.Took)
	case Refused:
		logWarning(cl, "the broker refused the client's configuration", "broker", broker, "code", r.Code,
			"message", configpush.Printable(r.Message), "bytes", r.Bytes, "took", r.Took)
	case Failed:
		logWarning(cl, "the client's configuration could not be pushed", "broker", broker, "err", r.Err, "took", r.Took)
	default:
		logAt(cl, kgo.LogLevelDebug, "the client's configuration is not pushed", "why", string(r.Outcome), "broker",
			broker, "took", r.Took)
	}
}

func logWarning(cl *kgo.Client, text string, values ...any) {
	logAt(cl, kgo.LogLevelWarn, text, values...)
}

// logAt writes to the client's kgo logger, if that logger has the level enabled. The values are alternating keys and
// values.
func logAt(cl *kgo.Client, level kgo.LogLevel, text string, values ...any) {
	if logger, ok := cl.OptValue(kgo.WithLogger).(kgo.Logger); ok && logger.Level() >= level {
		logger.Log(level, text, values...)
	}
}

// applyDeadline makes I/O on conn fail after timeout, or when ctx ends. The returned function clears the deadline,
// unless ctx has ended. applyDeadline returns an error if conn is closed or does not support deadlines, like an SSH
// tunnel from a [kgo.Dialer]. A request without a deadline could block forever.
func applyDeadline(ctx context.Context, conn net.Conn, timeout time.Duration) (clearDeadline func(), err error) {
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return nil, fmt.Errorf("set the connection deadline: %w", err)
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })
	return func() {
		if stop() {
			_ = conn.SetDeadline(time.Time{})
		}
		if ctx.Err() != nil { // ctx may have ended while the deadline was being cleared
			_ = conn.SetDeadline(time.Now())
		}
	}, nil
}
