// Package advice finds known problems in pushed client configurations: settings that lose records, that the Java client
// rejects, or that cause surprises in operation. Each finding has an explanation and Kafka's default value.
//
// Only pushed values are checked. A key that is absent has no findings.
package advice

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/brokerlab/brokerlab/broker/configpush"
)

// Finding is a known problem with one config.
type Finding struct {
	Key     string
	Value   string // the pushed value
	Reason  string // the consequence of that value
	Default string // the default in Kafka 4.4
}

// Options holds facts about the application that its configuration does not show.
type Options struct {
	// Processing is the time that the application spends on one record, or 0 if unknown.
	Processing time.Duration
}

// Check returns the problems of a configuration, in a fixed order. It skips redacted entries.
func Check(entries []configpush.Entry, o Options) []Finding {
	c := &checker{values: make(map[string]configpush.Entry, len(entries)), options: o}
	for _, e := range entries {
		if !e.Redacted {
			c.values[e.Key] = e
		}
	}
	c.checkDurability()
	c.checkOrdering()
	c.checkTimeouts()
	c.checkPolling()
	c.checkConnections()
	return c.findings
}

// checker collects the findings for one configuration.
type checker struct {
	values   map[string]configpush.Entry
	options  Options
	findings []Finding
}

// addFinding records a finding for the pushed value of key. The defaultValue parameter is Kafka's default for the key,
// and reason is a format string for args.
func (c *checker) addFinding(key, defaultValue, reason string, args ...any) {
	c.findings = append(c.findings, Finding{
		Key: key, Value: c.values[key].Value, Default: defaultValue, Reason: fmt.Sprintf(reason, args...),
	})
}

// hasValue reports whether key was pushed with this value.
func (c *checker) hasValue(key, value string) bool {
	e, ok := c.values[key]
	return ok && e.Value == value
}

// intValue returns the value of key. ok is false if the key was not pushed or its value is not an integer.
func (c *checker) intValue(key string) (n int64, ok bool) {
	e, pushed := c.values[key]
	if !pushed {
		return 0, false
	}
	n, err := strconv.ParseInt(e.Value, 10, 64)
	return n, err == nil
}

// exceeds reports whether both keys have integer values, and the value of key is greater than the value of limitKey.
func (c *checker) exceeds(key, limitKey string) bool {
	value, hasKey := c.intValue(key)
	limit, hasLimit := c.intValue(limitKey)
	return hasKey && hasLimit && value > limit
}

// checkDurability finds settings that can lose, duplicate or corrupt records, and a transaction timeout that brokers
// reject.
func (c *checker) checkDurability() {
	switch {
	case c.hasValue("acks", "0"):
		c.addFinding("acks", "all",
			"records are not acknowledged: the application never learns that a broker rejected or lost one")
	case c.hasValue("acks", "1") && c.hasValue("enable.idempotence", "false"):
		c.addFinding("acks", "all",
			"without idempotence, a leader failure loses unreplicated records and a retry can duplicate a record")
	case c.hasValue("acks", "1"):
		c.addFinding("acks", "all",
			"a leader failure loses acknowledged records that were not yet replicated; idempotence requires acks=all")
	}
	if c.hasValue("enable.idempotence", "false") {
		c.addFinding("enable.idempotence", "true", "a retry after a lost response duplicates the record")
	}
	if c.hasValue("retries", "0") {
		c.addFinding("retries", "2147483647",
			"every leader change fails requests that a retry would have saved; limit retries with delivery.timeout.ms instead")
	}
	if c.hasValue("check.crcs", "false") {
		c.addFinding("check.crcs", "true", "records corrupted in transit or on disk reach the application")
	}
	const brokerMaxTimeoutMillis = 900_000
	if n, ok := c.intValue("transaction.timeout.ms"); ok && n > brokerMaxTimeoutMillis {
		c.addFinding("transaction.timeout.ms", "60000",
			"exceeds the brokers' default transaction.max.timeout.ms of 900000: unless that was raised, the producer does not start")
	}
}

// checkOrdering finds values of max.in.flight.requests.per.connection that can reorder records or that rule out
// idempotence.
func (c *checker) checkOrdering() {
	const key = "max.in.flight.requests.per.connection"
	inFlight, hasInFlight := c.intValue(key)
	const maxIdempotentInFlight = 5
	switch {
	case hasInFlight && inFlight > 1 && c.hasValue("enable.idempotence", "false") && !c.hasValue("retries", "0"):
		c.addFinding(key, "5", "without idempotence, a retry can reorder records")
	case hasInFlight && inFlight > maxIdempotentInFlight && !c.hasValue("enable.idempotence", "false"):
		c.addFinding(key, "5", "idempotence allows at most 5: the Java producer disables it or refuses to start")
	}
}

// checkTimeouts finds timeouts and backoffs that contradict each other, and a batch size that exceeds the buffer.
func (c *checker) checkTimeouts() {
	deliveryMillis, hasDelivery := c.intValue("delivery.timeout.ms")
	requestMillis, hasRequest := c.intValue("request.timeout.ms")
	lingerMillis, _ := c.intValue("linger.ms")
	if hasDelivery && hasRequest && deliveryMillis < requestMillis+lingerMillis {
		c.addFinding("delivery.timeout.ms", "120000",
			"less than linger.ms + request.timeout.ms (%d): the Java producer refuses to start",
			requestMillis+lingerMillis)
	}
	if waitMillis, hasWait := c.intValue("fetch.max.wait.ms"); hasWait && hasRequest && waitMillis >= requestMillis {
		c.addFinding("fetch.max.wait.ms", "500",
			"a fetch from an idle topic waits as long as the request timeout (%d ms), so it times out", requestMillis)
	}
	if c.exceeds("retry.backoff.ms", "retry.backoff.max.ms") {
		c.addFinding("retry.backoff.ms",
			"100", "exceeds retry.backoff.max.ms (%s): retries have no exponential backoff",
			c.values["retry.backoff.max.ms"].Value)
	}
	if c.exceeds("batch.size", "buffer.memory") {
		c.addFinding("batch.size", "16384",
			"a batch does not fit into buffer.memory (%s)", c.values["buffer.memory"].Value)
	}
}

// checkPolling finds settings that can get a consumer removed from its group: too few heartbeats per session timeout,
// or too little time to process the records of one poll.
func (c *checker) checkPolling() {
	const intervalKey = "max.poll.interval.ms"
	heartbeatMillis, ok := c.intValue("heartbeat.interval.ms")
	sessionMillis, hasSession := c.intValue("session.timeout.ms")
	const minHeartbeats = 3
	if ok && hasSession && heartbeatMillis*minHeartbeats > sessionMillis {
		c.addFinding("heartbeat.interval.ms", "3000",
			"a session of %d ms allows fewer than three heartbeats: one late heartbeat can end it", sessionMillis)
	}
	intervalMillis, ok := c.intValue(intervalKey)
	maxRecords, hasRecords := c.intValue("max.poll.records")
	if !ok || !hasRecords || maxRecords <= 0 || intervalMillis <= 0 {
		return
	}
	interval := time.Duration(min(intervalMillis, math.MaxInt32)) * time.Millisecond // capped to avoid an overflow
	perRecord := interval / time.Duration(maxRecords)
	const minPerRecord = 20 * time.Millisecond
	switch {
	case c.options.Processing > perRecord:
		c.addFinding(intervalKey, "300000",
			"%d records at %v each take longer: the consumer is removed from its group, and its records are delivered again",
			maxRecords, c.options.Processing)
	case c.options.Processing == 0 && perRecord < minPerRecord:
		c.addFinding(intervalKey, "300000",
			"leaves %v per record (max.poll.records is %d): a slower consumer is removed from its group",
			perRecord, maxRecords)
	}
}

// checkConnections finds settings that put needless load on brokers, or that make clients indistinguishable.
func (c *checker) checkConnections() {
	const brokerIdleMillis, minMetadataAgeMillis = 600_000, 10_000
	if n, ok := c.intValue("connections.max.idle.ms"); ok && (n < 0 || n > brokerIdleMillis) {
		c.addFinding("connections.max.idle.ms", "540000 (300000 for an admin client)",
			"brokers close idle connections after 600000 ms by default, so the broker closes the connection before the client does")
	}
	if n, ok := c.intValue("metadata.max.age.ms"); ok && n < minMetadataAgeMillis {
		c.addFinding("metadata.max.age.ms", "300000", "each client refreshes all of its metadata every %d ms", n)
	}
	if c.hasValue("reconnect.backoff.ms", "0") {
		c.addFinding("reconnect.backoff.ms", "50",
			"the client reconnects without a pause when it is refused or its broker is down")
	}
	if c.exceeds("reconnect.backoff.ms", "reconnect.backoff.max.ms") {
		c.addFinding("reconnect.backoff.ms", "50",
			"exceeds reconnect.backoff.max.ms (%s): reconnects have no exponential backoff",
			c.values["reconnect.backoff.max.ms"].Value)
	}
	if c.hasValue("client.id", "") {
		c.addFinding("client.id",
			`""`, "quotas and logs cannot distinguish this client from others with the same user and address")
	}
}
