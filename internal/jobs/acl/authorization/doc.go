// Package authorization has only tests. They send each request of the table in internal/kafka/aclneeds under generated sets
// of ACLs, to Apache Kafka and to brokerlab's broker. They compare the outcomes with the table and with what the ACL
// tools conclude.
//
// The brokers listen on the loopback interface, so the tests need no lab. How ACLs match resource names, patterns and
// hosts is tested in e2e/fidelity, which also compares whole responses.
package authorization
