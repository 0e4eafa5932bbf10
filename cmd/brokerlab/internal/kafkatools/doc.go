// Package kafkatools implements kafka-acls.sh, kafka-configs.sh and kafka-features.sh with Kafka's flags and output.
package kafkatools
