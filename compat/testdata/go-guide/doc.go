// Package suites is an example of your own Go tests in brokerlab's labs. The directory specs has the Ginkgo suite.
package suites
