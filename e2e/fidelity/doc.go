// Package fidelity runs each of its cases against brokerlab and against Apache Kafka, and compares the responses field
// by field. It starts both brokers from the same server.properties.
//
// A case is a function that takes one broker and returns what a client observed. differences.txt lists the allowed
// differences, each with its reason. An unlisted difference fails the tests, and so does a listed one that no longer
// occurs. The cases are skipped, with a message, if Java or Kafka is missing; `make kafka` fetches Kafka. The package
// imports no brokerlab code.
package fidelity
