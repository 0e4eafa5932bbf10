package acl

import "github.com/brokerlab/brokerlab/internal/kafka/aclneeds"

// operationMask is a set of operations, in which bit n stands for the operation with code n.
type operationMask uint16

// newOperationMask returns the set of the given operations.
func newOperationMask(ops ...Operation) (m operationMask) {
	for _, o := range ops {
		m |= 1 << o
	}
	return m
}

// allowingOperations returns the operations for which an ALLOW ACL permits o: o itself, ALL, and the operations that
// imply o (StandardAuthorizerData.findResult).
func allowingOperations(o Operation) operationMask {
	switch o {
	case Describe:
		return newOperationMask(All, Describe, Read, Write, Delete, Alter)
	case DescribeConfigs:
		return newOperationMask(All, DescribeConfigs, AlterConfigs)
	default:
		return newOperationMask(All, o)
	}
}

// denyingOperations returns the operations for which a DENY ACL forbids o. A DENY implies no other operation, so these
// are only o and ALL.
func denyingOperations(o Operation) operationMask { return newOperationMask(All, o) }

// ImpliedBy returns the operations for which an ALLOW ACL permits o: o itself, ALL, and the operations that imply o, as
// READ implies DESCRIBE.
func ImpliedBy(o Operation) []Operation {
	var ops []Operation
	for candidate := All; candidate <= TwoPhaseCommit; candidate++ {
		if allowingOperations(o)&newOperationMask(candidate) != 0 {
			ops = append(ops, candidate)
		}
	}
	return ops
}

// CheckedOperations returns the operations for which Kafka authorizes some request on a resource of type t, sorted by
// code. These are the operations of [Operations], plus DELETE on the cluster, which lets a principal delete any topic.
func CheckedOperations(t ResourceType) []Operation {
	codes := aclneeds.Operations(int8(t))
	ops := make([]Operation, len(codes))
	for i, code := range codes {
		ops[i] = Operation(code)
	}
	return ops
}

// Operations returns the operations that kafka-acls.sh accepts for a resource type and that responses report as
// authorized, sorted by code (AclEntry.supportedOperations). To analyze access, use [CheckedOperations].
func Operations(t ResourceType) []Operation {
	switch t {
	case Topic:
		return []Operation{Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs}
	case Group:
		return []Operation{Read, Delete, Describe, DescribeConfigs, AlterConfigs}
	case Cluster:
		return []Operation{Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite}
	case TransactionalID:
		return []Operation{Write, Describe, TwoPhaseCommit}
	case DelegationToken:
		return []Operation{Describe}
	case User:
		return []Operation{CreateTokens, DescribeTokens}
	case UnknownResource, AnyResource:
	}
	return nil
}
