package api

import (
	"slices"
	"testing"

	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

func TestTheProtocolListsEveryCloseReason(t *testing.T) {
	if !slices.EqualFunc(network.Reasons(), protocol.CloseReasons(), func(r network.Reason, name string) bool { return r.String() == name }) {
		t.Errorf("protocol.CloseReasons() = %v, want %v", protocol.CloseReasons(), network.Reasons())
	}
}
