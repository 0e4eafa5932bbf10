package cli

import (
	"fmt"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// This file handles the results of commands that query all brokers of a cluster. Package admin queries the brokers
// concurrently, and returns the responses together with a joined error for the brokers that failed. A command prints
// the responses, reports the failed brokers on standard error and in its JSON, and exits with status 1.

// PrintResponses calls show to print the brokers' responses, and then reports the errors of the brokers that failed. If
// queryErr is a failure of the whole query rather than of individual brokers, it prints nothing and returns queryErr.
func PrintResponses(env Env, queryErr error, show func() error) error {
	if target.IsTotalFailure(queryErr) {
		return queryErr
	}
	if err := show(); err != nil {
		return err
	}
	return ReportBrokerErrors(env, queryErr)
}

// ReportBrokerErrors prints the error of each failed broker in err as a line of standard error, and returns an
// [ExitError] with status 1 that prints nothing more. If err is nil or is a failure of the whole query,
// ReportBrokerErrors just returns err.
func ReportBrokerErrors(env Env, err error) error {
	if err == nil || target.IsTotalFailure(err) {
		return err
	}
	for _, brokerErr := range admin.BrokerErrors(err) {
		if _, writeErr := fmt.Fprintf(env.Stderr, "brokerlab: %v\n", brokerErr); writeErr != nil {
			return writeErr
		}
	}
	return &ExitError{Code: StatusFailed, Reported: err}
}

// JSONError identifies a broker that failed, and its error, in the output of --format json.
type JSONError struct {
	NodeID  int32  `json:"nodeId"`
	Address string `json:"address"`
	Error   string `json:"error"`
}

// JSONErrors returns the errors of individual brokers in err, in the form for --format json. It never returns nil.
func JSONErrors(err error) []JSONError {
	brokerErrors := []JSONError{} // encode an empty list as [], not as null
	for _, brokerErr := range admin.BrokerErrors(err) {
		brokerErrors = append(brokerErrors, JSONError{NodeID: brokerErr.NodeID, Address: brokerErr.Addr, Error: brokerErr.Err.Error()})
	}
	return brokerErrors
}
