package applications

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalog"
)

// CheckUpgrade returns those of a log's selected applications that the release given to [Of] would refuse. Each doubt
// says why the log cannot show that the release accepts all others.
func CheckUpgrade(log *kafkalog.Log, selected []*Application) (refused []*Application, doubts []string) {
	for _, a := range selected {
		if len(a.Refused) > 0 {
			refused = append(refused, a)
		} else if len(a.Requests) == 0 {
			doubts = append(doubts, textfmt.Printable(a.Principal)+" is in an authorizer log, but in no request log from "+a.Addresses[0].String())
		}
	}
	isOfBroker := func(a *Application) bool { return len(a.Listeners) > 0 } // a forwarded request has no listener
	if !slices.ContainsFunc(selected, isOfBroker) {
		doubts = append(doubts, "no selected application is in a broker's request log")
	}
	if slices.ContainsFunc(log.Applications, isOfZooKeeperMode) {
		doubts = append(doubts, "the logs have requests of ZooKeeper mode, which Kafka 4 removed: migrate to KRaft first")
	}
	for i := range log.Sources {
		if s := &log.Sources[i]; s.LacksRequests() {
			doubts = append(doubts, s.Title()+" has no request log")
		}
	}
	if log.NotUnderstood > 0 {
		doubts = append(doubts, textfmt.Plural(log.NotUnderstood, "line")+" could not be understood")
	}
	return refused, doubts
}

func isOfZooKeeperMode(a kafkalog.Application) bool {
	for key := range a.Versions {
		if key >= kmsg.LeaderAndISR.Int16() && key <= kmsg.ControlledShutdown.Int16() {
			return true
		}
	}
	return false
}
