package engine

import (
	"encoding/base64"
	"uuid"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/wire"
)

// checkMemberIDFits refuses a JoinGroup whose member ID would be too long to encode. That ID consists of the instance
// ID or else the client ID, and a suffix. Kafka returns the same error, but kfake would end the process.
func checkMemberIDFits(req kmsg.Request, clientID string) error {
	const suffixLength = 1 + 36 // Kafka appends a hyphen and a UUID; kfake's suffix is shorter
	join, ok := req.(*kmsg.JoinGroupRequest)
	if !ok {
		return nil
	}
	prefix := clientID
	if join.InstanceID != nil {
		prefix = *join.InstanceID
	}
	if len(prefix)+suffixLength > wire.MaxStringLength {
		return refuse(req, kerr.UnknownServerError, "the client ID or instance ID is too long for a member ID")
	}
	return nil
}

// withMemberID returns req, or a copy with a random member ID if it has none. Kafka assigns such an ID in version 0.
// kfake would build one as for JoinGroup, which may be too long.
func withMemberID(req *kmsg.ConsumerGroupHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatRequest {
	if req.MemberID != "" {
		return req
	}
	id := uuid.NewV4()
	out := *req
	out.MemberID = base64.RawURLEncoding.EncodeToString(id[:])
	return &out
}
