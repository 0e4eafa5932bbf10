package mistakes

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// number returns the value or Kafka's default of a key that has one.
func (c *checker) number(key string) (n int64, isKnown bool) {
	config, _ := kafkaconfig.Lookup(key)
	n, err := strconv.ParseInt(cmp.Or(c.values[key], *config.Default), 10, 64)
	return n, err == nil && !c.isUnknown[key]
}

// checkBounds finds numbers that are valid alone, but not beside another config.
func (c *checker) checkBounds() {
	timers := []string{"session.timeout.ms", "heartbeat.interval.ms"}
	if c.file.IsBefore(3, 7) { // it has no such groups
		timers = nil
	}
	for _, timer := range timers {
		c.checkOrder("group.consumer.min."+timer, "group.consumer."+timer)
		c.checkOrder("group.consumer."+timer, "group.consumer.max."+timer)
	}
	c.checkOrder("replica.fetch.wait.max.ms", "replica.socket.timeout.ms")
	c.checkOrder("replica.fetch.wait.max.ms", "replica.lag.time.max.ms")

	const bufferKey, threadsKey = "log.cleaner.dedupe.buffer.size", "log.cleaner.threads"
	buffer, hasBuffer := c.number(bufferKey)
	threads, hasThreads := c.number(threadsKey)
	if hasBuffer && hasThreads && buffer/max(threads, 1) <= 1<<20 {
		why := fmt.Sprintf("%s=%d must be above 1 MiB for each of %s=%d", bufferKey, buffer, threadsKey, threads)
		c.refuseTogether(why, bufferKey, threadsKey)
	}
}

func (c *checker) checkOrder(lowerKey, higherKey string) {
	lower, hasLower := c.number(lowerKey)
	higher, hasHigher := c.number(higherKey)
	if hasLower && hasHigher && lower > higher {
		c.refuseTogether(fmt.Sprintf("%s=%d is below %s=%d", higherKey, higher, lowerKey, lower), higherKey, lowerKey)
	}
}

// refuseTogether records a contradiction at the first of the keys that is set. Kafka's defaults have none.
func (c *checker) refuseTogether(why string, keys ...string) {
	keys = slices.DeleteFunc(keys, func(key string) bool { return c.values[key] == "" })
	override := map[string]string{}
	for _, key := range keys {
		override[key] = ""
	}
	c.refuse(keys[0], why, override)
}

// checkOffsetsTopic finds more replicas of __consumer_offsets than the file has brokers.
func (c *checker) checkOffsetsTopic() {
	const key = "offsets.topic.replication.factor"
	replicas, isKnown := c.number(key)
	brokers, place := c.countBrokers()
	if !isKnown || brokers == 0 || replicas <= int64(brokers) {
		return
	}
	subject := strconv.FormatInt(replicas, 10)
	switch {
	case c.values[key] != "":
		place = c.place(key)
	case c.file.HasKafkaDefaults():
		subject = "Kafka's default of " + subject
	default:
		return
	}
	text := fmt.Sprintf("no consumer group would work: %s is more than the file's %s, so Kafka cannot create __consumer_offsets",
		subject, textfmt.Plural(brokers, "broker"))
	c.add(Mistake{Key: key, Place: place, Text: text, Override: map[string]string{key: "1"}})
}

// countBrokers returns the number of brokers in the file's cluster and the place that shows it, or 0 if it is not known.
func (c *checker) countBrokers() (count int, place string) {
	if stated, isStated := c.file.Deployment()[serverconfig.BrokersKey]; isStated {
		count, _ = strconv.Atoi(stated.Value) // it is always a number
		return count, stated.Where
	}
	voters, _ := c.voterIDs()
	id, hasID := c.nodeID()
	isLoneVoter := hasID && slices.Equal(voters, []int{id}) && c.isController()
	if isLoneVoter && len(c.file.Services) <= 1 {
		return 1, c.place(votersKey)
	}
	return 0, ""
}
