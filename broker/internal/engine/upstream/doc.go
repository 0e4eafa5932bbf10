// Package upstream connects a broker to one node of a cluster in another process: Apache Kafka or `brokerlab engine`.
// It tracks the cluster's nodes and topics, authenticates, pipelines Produce requests and streams Fetch responses.
package upstream
