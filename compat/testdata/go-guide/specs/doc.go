// Package specs is an example of your own Ginkgo suite in brokerlab's labs.
package specs
