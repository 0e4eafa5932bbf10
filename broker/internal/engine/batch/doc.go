// Package batch validates Kafka record batches (magic 2), compressed ones included, and names the fields of their
// header.
package batch
