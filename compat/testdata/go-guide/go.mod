module example.com/suites

go 1.27.0

require (
	github.com/IBM/sarama v1.63.0
	github.com/brokerlab/brokerlab v0.0.0
	github.com/onsi/ginkgo/v2 v2.40.4
	github.com/onsi/gomega v1.47.9
	github.com/segmentio/kafka-go v0.4.51
)

// Point this at your checkout of brokerlab, or remove it and require a released version.
replace github.com/brokerlab/brokerlab => ../..

tool (
	github.com/brokerlab/brokerlab/cmd/brokerlab
	github.com/onsi/ginkgo/v2/ginkgo
)
