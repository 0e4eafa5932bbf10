package kafkatools

import (
	"cmp"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker/admin"
)

// javaExceptionError is an error that prints like the Java exception that Kafka's tools would show.
type javaExceptionError struct {
	class string // such as org.apache.kafka.common.errors.InvalidRequestException
	text  string
}

func (e *javaExceptionError) Error() string { return e.class + ": " + e.text }

// javaError converts the error code and message of a response to a [javaExceptionError]. If the message is nil, it uses
// the code's default description. It returns nil for code 0.
func javaError(code int16, message *string) error {
	if code == 0 {
		return nil
	}
	if message == nil {
		message = &kerr.TypedErrorForCode(code).Description
	}
	return &javaExceptionError{javaClass(code), *message}
}

// AsJava returns a broker's refusal of an ACL request as Kafka's tools print it, and any other error unchanged.
func AsJava(err error) error {
	if e, ok := errors.AsType[*admin.ACLError](err); ok {
		return javaError(e.Code, e.Message)
	}
	return err
}

// javaClass returns the exception class of an error code. As in Kafka, an unknown code is UNKNOWN_SERVER_ERROR.
func javaClass(code int16) string {
	classes := javaClasses()
	return "org.apache.kafka.common." + cmp.Or(classes[code], classes[kerr.UnknownServerError.Code])
}

// javaClasses are the exception classes of Kafka 4.4's Errors by error code, relative to org.apache.kafka.common.
func javaClasses() map[int16]string {
	return map[int16]string{
		-1:  "errors.UnknownServerException",
		1:   "errors.OffsetOutOfRangeException",
		2:   "errors.CorruptRecordException",
		3:   "errors.UnknownTopicOrPartitionException",
		4:   "errors.InvalidFetchSizeException",
		5:   "errors.LeaderNotAvailableException",
		6:   "errors.NotLeaderOrFollowerException",
		7:   "errors.TimeoutException",
		8:   "errors.BrokerNotAvailableException",
		9:   "errors.ReplicaNotAvailableException",
		10:  "errors.RecordTooLargeException",
		11:  "errors.ControllerMovedException",
		12:  "errors.OffsetMetadataTooLarge",
		13:  "errors.NetworkException",
		14:  "errors.CoordinatorLoadInProgressException",
		15:  "errors.CoordinatorNotAvailableException",
		16:  "errors.NotCoordinatorException",
		17:  "errors.InvalidTopicException",
		18:  "errors.RecordBatchTooLargeException",
		19:  "errors.NotEnoughReplicasException",
		20:  "errors.NotEnoughReplicasAfterAppendException",
		21:  "errors.InvalidRequiredAcksException",
		22:  "errors.IllegalGenerationException",
		23:  "errors.InconsistentGroupProtocolException",
		24:  "errors.InvalidGroupIdException",
		25:  "errors.UnknownMemberIdException",
		26:  "errors.InvalidSessionTimeoutException",
		27:  "errors.RebalanceInProgressException",
		28:  "errors.InvalidCommitOffsetSizeException",
		29:  "errors.TopicAuthorizationException",
		30:  "errors.GroupAuthorizationException",
		31:  "errors.ClusterAuthorizationException",
		32:  "errors.InvalidTimestampException",
		33:  "errors.UnsupportedSaslMechanismException",
		34:  "errors.IllegalSaslStateException",
		35:  "errors.UnsupportedVersionException",
		36:  "errors.TopicExistsException",
		37:  "errors.InvalidPartitionsException",
		38:  "errors.InvalidReplicationFactorException",
		39:  "errors.InvalidReplicaAssignmentException",
		40:  "errors.InvalidConfigurationException",
		41:  "errors.NotControllerException",
		42:  "errors.InvalidRequestException",
		43:  "errors.UnsupportedForMessageFormatException",
		44:  "errors.PolicyViolationException",
		45:  "errors.OutOfOrderSequenceException",
		46:  "errors.DuplicateSequenceException",
		47:  "errors.InvalidProducerEpochException",
		48:  "errors.InvalidTxnStateException",
		49:  "errors.InvalidPidMappingException",
		50:  "errors.InvalidTxnTimeoutException",
		51:  "errors.ConcurrentTransactionsException",
		52:  "errors.TransactionCoordinatorFencedException",
		53:  "errors.TransactionalIdAuthorizationException",
		54:  "errors.SecurityDisabledException",
		55:  "errors.OperationNotAttemptedException",
		56:  "errors.KafkaStorageException",
		57:  "errors.LogDirNotFoundException",
		58:  "errors.SaslAuthenticationException",
		59:  "errors.UnknownProducerIdException",
		60:  "errors.ReassignmentInProgressException",
		61:  "errors.DelegationTokenDisabledException",
		62:  "errors.DelegationTokenNotFoundException",
		63:  "errors.DelegationTokenOwnerMismatchException",
		64:  "errors.UnsupportedByAuthenticationException",
		65:  "errors.DelegationTokenAuthorizationException",
		66:  "errors.DelegationTokenExpiredException",
		67:  "errors.InvalidPrincipalTypeException",
		68:  "errors.GroupNotEmptyException",
		69:  "errors.GroupIdNotFoundException",
		70:  "errors.FetchSessionIdNotFoundException",
		71:  "errors.InvalidFetchSessionEpochException",
		72:  "errors.ListenerNotFoundException",
		73:  "errors.TopicDeletionDisabledException",
		74:  "errors.FencedLeaderEpochException",
		75:  "errors.UnknownLeaderEpochException",
		76:  "errors.UnsupportedCompressionTypeException",
		77:  "errors.StaleBrokerEpochException",
		78:  "errors.OffsetNotAvailableException",
		79:  "errors.MemberIdRequiredException",
		80:  "errors.PreferredLeaderNotAvailableException",
		81:  "errors.GroupMaxSizeReachedException",
		82:  "errors.FencedInstanceIdException",
		83:  "errors.EligibleLeadersNotAvailableException",
		84:  "errors.ElectionNotNeededException",
		85:  "errors.NoReassignmentInProgressException",
		86:  "errors.GroupSubscribedToTopicException",
		87:  "InvalidRecordException",
		88:  "errors.UnstableOffsetCommitException",
		89:  "errors.ThrottlingQuotaExceededException",
		90:  "errors.ProducerFencedException",
		91:  "errors.ResourceNotFoundException",
		92:  "errors.DuplicateResourceException",
		93:  "errors.UnacceptableCredentialException",
		94:  "errors.InconsistentVoterSetException",
		95:  "errors.InvalidUpdateVersionException",
		96:  "errors.FeatureUpdateFailedException",
		97:  "errors.PrincipalDeserializationException",
		98:  "errors.SnapshotNotFoundException",
		99:  "errors.PositionOutOfRangeException",
		100: "errors.UnknownTopicIdException",
		101: "errors.DuplicateBrokerRegistrationException",
		102: "errors.BrokerIdNotRegisteredException",
		103: "errors.InconsistentTopicIdException",
		104: "errors.InconsistentClusterIdException",
		105: "errors.TransactionalIdNotFoundException",
		106: "errors.FetchSessionTopicIdException",
		107: "errors.IneligibleReplicaException",
		108: "errors.NewLeaderElectedException",
		109: "errors.OffsetMovedToTieredStorageException",
		110: "errors.FencedMemberEpochException",
		111: "errors.UnreleasedInstanceIdException",
		112: "errors.UnsupportedAssignorException",
		113: "errors.StaleMemberEpochException",
		114: "errors.MismatchedEndpointTypeException",
		115: "errors.UnsupportedEndpointTypeException",
		116: "errors.UnknownControllerIdException",
		117: "errors.UnknownSubscriptionIdException",
		118: "errors.TelemetryTooLargeException",
		119: "errors.InvalidRegistrationException",
		120: "errors.TransactionAbortableException",
		121: "errors.InvalidRecordStateException",
		122: "errors.ShareSessionNotFoundException",
		123: "errors.InvalidShareSessionEpochException",
		124: "errors.FencedStateEpochException",
		125: "errors.InvalidVoterKeyException",
		126: "errors.DuplicateVoterException",
		127: "errors.VoterNotFoundException",
		128: "errors.InvalidRegularExpression",
		129: "errors.RebootstrapRequiredException",
		130: "errors.StreamsInvalidTopologyException",
		131: "errors.StreamsInvalidTopologyEpochException",
		132: "errors.StreamsTopologyFencedException",
		133: "errors.ShareSessionLimitReachedException",
		134: "errors.GroupDeletionFailedException",
		135: "errors.StreamsTopologyDescriptionUpdateFailedException",
		136: "errors.ControllerIdNotRegisteredException",
	}
}
