package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/sasl"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// saslHandshake selects the SASL mechanism.
//
// Versions: 0-1.
// Needs: nothing.
// Differs from Kafka: nothing known. During authentication the SASL session responds, so only an out-of-sequence
// request reaches this handler.
func saslHandshake(_ context.Context, c *call, _ *kmsg.SASLHandshakeRequest) (*kmsg.SASLHandshakeResponse, error) {
	if !c.conn.Listener().Protocol.SASL() {
		c.conn.Explain(&protocol.ConnectionFailure{
			Cause:  protocol.CauseUnexpectedSASL,
			Detail: "this listener has no SASL: check the client's security.protocol",
		})
	}
	resp := kmsg.NewPtrSASLHandshakeResponse()
	resp.ErrorCode = kerr.IllegalSaslState.Code
	return resp, nil
}

// handleSASLHandshake passes a SaslHandshake that the SASL session has admitted to that session, and sends the result.
func (c *call) handleSASLHandshake(req *kmsg.SASLHandshakeRequest) {
	result := c.session.sasl.Handshake(req.Version, req.Mechanism, time.Now())
	if result.Reason == sasl.AuthenticationFailed {
		c.recordAuthFailure()
	}
	if result.Close {
		c.closeAfterResponse(result.Reason, result.Delay)
	}
	if result.NoResponse {
		c.closeWithoutResponse()
		return
	}
	if result.Code == 0 {
		c.session.reauthenticating.Store(c.conn.Identity().Type != "")
		c.conn.SetAuthenticated(false) // re-authentication has the same frame size limit as the first authentication
	}
	resp := kmsg.NewPtrSASLHandshakeResponse()
	resp.ErrorCode, resp.SupportedMechanisms = result.Code, result.Mechanisms
	c.respond(resp)
}
