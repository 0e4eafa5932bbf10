// Package run implements brokerlab run, which runs built-in suites or scenario files and prints a summary.
package run
