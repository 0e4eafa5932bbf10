package mistakes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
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

// checkReplicas finds more replicas than the file has brokers. Of Kafka's defaults, it judges only that of
// __consumer_offsets: a cluster without transactions or share groups works with the others.
func (c *checker) checkReplicas() {
	const offsetsKey = "offsets.topic.replication.factor"
	brokers, countPlace := c.file.CountBrokers()
	harms := map[string]string{
		offsetsKey:                   "no consumer group would work",
		"default.replication.factor": "no topic could be created with the default",
		"transaction.state.log.replication.factor":         "no transaction could start",
		"share.coordinator.state.topic.replication.factor": "no share group would work",
	}
	for _, key := range slices.Sorted(maps.Keys(harms)) {
		replicas, isKnown := c.number(key)
		subject, place := strconv.FormatInt(replicas, 10), c.place(key)
		if c.values[key] == "" {
			subject, place = "Kafka's default of "+subject, countPlace
			isKnown = isKnown && key == offsetsKey && c.file.HasKafkaDefaults()
		}
		if isKnown && brokers > 0 && replicas > int64(brokers) {
			text := fmt.Sprintf("%s: %s is more than the file's %s", harms[key], subject, textfmt.Plural(brokers, "broker"))
			c.add(Mistake{Key: key, Place: place, Text: text, Override: map[string]string{key: "1"}})
		}
	}
}
