package cli

import (
	"fmt"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// How a command asks all brokers of a cluster. Package admin asks those that the cluster names at the same time, and returns what
// they said beside a joined error of those that did not answer. A command shows the first, names the others on standard error and in
// its JSON, and ends with exit status 1.

// Printed prints what brokers answered, then their errors. When no broker could be asked at all, only that is said.
func Printed(env Env, asked error, show func() error) error {
	if target.Nobody(asked) {
		return asked
	}
	if err := show(); err != nil {
		return err
	}
	return BrokerErrors(env, asked)
}

// BrokerErrors prints each broker's own error on a line of standard error. It returns what the command ends with: exit
// status 1 with nothing more to say after such errors, and any other error as it is.
func BrokerErrors(env Env, err error) error {
	if err == nil || target.Nobody(err) {
		return err
	}
	for _, b := range admin.BrokerErrors(err) {
		if _, failed := fmt.Fprintf(env.Stderr, "brokerlab: %v\n", b); failed != nil {
			return failed
		}
	}
	return &ExitError{Code: StatusFailed, Reported: err}
}

// JSONError is a broker that did not answer, and why.
type JSONError struct {
	NodeID  int32  `json:"nodeId"`
	Address string `json:"address"`
	Error   string `json:"error"`
}

// JSONErrors converts the errors of brokers for --format json.
func JSONErrors(err error) []JSONError {
	all := []JSONError{} // an empty list, not null
	for _, b := range admin.BrokerErrors(err) {
		all = append(all, JSONError{NodeID: b.NodeID, Address: b.Addr, Error: b.Err.Error()})
	}
	return all
}
