package api

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/internal/sasl"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// saslAuthenticate takes one SASL token during a login, and is rejected at any other time.
//
// Versions: 0-2.
// Needs: nothing.
// Differs from Kafka: nothing known. On a listener without SASL, the request fails with ILLEGAL_SASL_STATE.
func saslAuthenticate(
	_ context.Context, _ *call, _ *kmsg.SASLAuthenticateRequest,
) (*kmsg.SASLAuthenticateResponse, error) {
	// dispatchAuthentication handles the tokens of a login, so only the rejected requests get here.
	resp := kmsg.NewPtrSASLAuthenticateResponse()
	resp.ErrorCode = kerr.IllegalSaslState.Code
	resp.ErrorMessage = nonEmpty("SaslAuthenticate request received after successful authentication")
	return resp, nil
}

// dispatchAuthentication decodes and handles a request that is part of SASL authentication: ApiVersions, SaslHandshake
// or SaslAuthenticate.
func (c *call) dispatchAuthentication() {
	c.recordClientID()
	if c.header.Key == keyAPIVersions && !c.api.supportsVersion(c.header.Version) {
		c.respondUnsupportedAPIVersions()
		return
	}
	req, err := c.decode()
	if err != nil {
		c.closeConnection(network.ReasonMalformedRequest, err)
		return
	}
	switch req := req.(type) {
	case *kmsg.ApiVersionsRequest:
		apiVersions(c, req)
	case *kmsg.SASLHandshakeRequest:
		c.handleSASLHandshake(req)
	case *kmsg.SASLAuthenticateRequest:
		result := c.session.sasl.Token(req.Version, req.SASLAuthBytes, time.Now())
		if c.applyTokenResult(result) {
			resp := kmsg.NewPtrSASLAuthenticateResponse()
			resp.ErrorCode = result.Code
			resp.SASLAuthBytes = result.Token
			resp.SessionLifetimeMillis = result.LifetimeMs
			resp.ErrorMessage = nonEmpty(result.Message)
			if result.Code == 0 {
				resp.ErrorMessage = &result.Message // on success Kafka sends an empty message, not null
			}
			c.respond(resp)
		}
	default:
		c.closeConnection(network.ReasonMalformedRequest, fmt.Errorf("%s during authentication", c.api.name))
	}
}

// handleRawToken handles a SASL token without a request header, as clients send after SaslHandshake v0. This format has
// no error field, so a failure closes the connection.
func (c *call) handleRawToken() {
	const noVersion = -1 // a raw token has no request version
	result := c.session.sasl.Token(noVersion, c.body, time.Now())
	if !c.applyTokenResult(result) {
		return
	}
	if result.Code != 0 {
		c.closeWithoutResponse()
		return
	}
	sizePrefix := binary.BigEndian.AppendUint32(nil, uint32(len(result.Token)))
	c.send(append(sizePrefix, result.Token...))
}

// applyTokenResult updates the connection's identity, the metrics and the log with the result of a SASL token. If the
// result requires it, the connection is marked to be closed after the response. It returns false if it has closed the
// connection right away and no response must be sent.
func (c *call) applyTokenResult(result sasl.TokenResult) bool {
	if result.Close {
		c.closeAfterResponse(result.Reason, result.Delay)
	}
	if result.Principal != nil {
		id := *c.conn.Identity()
		id.Type = result.Principal.Type
		id.Name = intern(result.Principal.Name)
		id.Mechanism = intern(result.Principal.Mechanism)
		id.AuthenticatedAt = time.Now()
		c.conn.SetIdentity(&id)
		c.session.reauthenticating.Store(false)
		c.conn.SetAuthenticated(true)
		c.server.metrics.recordAuthSuccess(c.conn.Listener().Name, result.Reauthenticated)
	}
	if result.Code != 0 || result.NoResponse {
		c.recordAuthFailure()
		c.server.opts.Log.Info("failed authentication",
			slog.String("connection", c.conn.ID()), slog.String("listener", c.conn.Listener().Name),
			slog.String("host", network.JavaAddr(c.conn.Remote().Addr())),
			slog.String("message", protocol.Truncate(result.Message)),
			slog.String("error", protocol.Truncate(fmt.Sprint(result.Err))))
	}
	if result.NoResponse {
		c.closeWithoutResponse()
		return false
	}
	return true
}

// recordAuthFailure counts a failed authentication and records its cause on the connection.
func (c *call) recordAuthFailure() {
	c.conn.Explain(c.session.sasl.Failure())
	isReauthentication := c.conn.Identity().Type != "" // the connection already has a principal
	c.server.metrics.recordAuthFailure(c.conn.Listener().Name, isReauthentication)
}

// closeWithoutResponse closes the connection after c.closeDelay and sends no response. If no close reason is set yet,
// it uses a failed authentication.
func (c *call) closeWithoutResponse() {
	if !c.closing {
		c.closing, c.closeReason = true, network.ReasonAuthenticationFailed
	}
	c.conn.ReplyThenClose(nil, c.closeDelay, c.closeReason)
}
