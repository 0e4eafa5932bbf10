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
// Differs from Kafka: nothing known. On a listener without SASL, the request fails with ILLEGAL_SASL_STATE.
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

// handleSASLHandshake passes a SaslHandshake request to the connection's SASL session. Depending on the session's
// result, it sends a response, closes the connection, or does both.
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
		hasPrincipal := c.conn.Identity().Type != ""
		c.session.reauthenticating.Store(hasPrincipal)
		// This restores the frame size limit of unauthenticated connections, which also applies during
		// re-authentication.
		c.conn.SetAuthenticated(false)
	}
	resp := kmsg.NewPtrSASLHandshakeResponse()
	resp.ErrorCode, resp.SupportedMechanisms = result.Code, result.Mechanisms
	c.respond(resp)
}
