module example.com/suites

go 1.26.8

require (
	github.com/IBM/sarama v1.62.0
	github.com/brokerlab/brokerlab v0.0.0
	github.com/onsi/ginkgo/v2 v2.37.0
	github.com/onsi/gomega v1.47.1
	github.com/segmentio/kafka-go v0.4.51
)

// Point this at your checkout of brokerlab, or remove it and require a released version.
replace github.com/brokerlab/brokerlab => ../..

tool (
	github.com/brokerlab/brokerlab/cmd/brokerlab
	github.com/onsi/ginkgo/v2/ginkgo
)
