// Package run implements brokerlab run, which runs scenario suites and prints their summary.
package run
