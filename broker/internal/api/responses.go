package api

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// operationsOmitted is the value of an authorized-operations field that the client has not requested.
const operationsOmitted int32 = -1 << 31

// advertisedEndpoint returns this broker's advertised address on the listener that the request arrived on.
func (c *call) advertisedEndpoint() Endpoint {
	return (*c.server.listeners.Load())[c.conn.Listener().Name].Advertised
}

// rack returns broker.rack, or nil if it is not set.
func (c *call) rack() *string {
	if c.server.opts.Rack == "" {
		return nil
	}
	return &c.server.opts.Rack
}

// nonEmpty returns a pointer to s for a nullable string field, or nil if s is empty.
func nonEmpty(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// ErrorResponse builds a response in which every part of req fails with one error. It is for code that responds to
// requests without a [Server].
func ErrorResponse(req kmsg.Request, code int16, message string) kmsg.Response {
	return errorResponse(req, code, message)
}

// errorResponse builds a response in which every part of req fails with one error, like getErrorResponse in Kafka's
// request classes. It sets the error at the top level, if the API has one there, and in an element for each element of
// req. Each element copies the fields that it has in common with the request's element. See [omitsPartsOnError] for the
// responses that get no elements.
func errorResponse(req kmsg.Request, code int16, message string) kmsg.Response {
	const partial = false
	return buildErrorResponse(req, code, message, partial)
}

// partialErrorResponse builds the error results for elements that were removed from a request. removed is a request
// with only those elements. [mergePartialErrors] later adds the results to the response for the rest.
func partialErrorResponse(removed kmsg.Request, code int16, message string) kmsg.Response {
	const partial = true
	return buildErrorResponse(removed, code, message, partial)
}

// buildErrorResponse implements [errorResponse] and, if partial is set, [partialErrorResponse].
func buildErrorResponse(req kmsg.Request, code int16, message string, partial bool) kmsg.Response {
	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	if d, ok := resp.(interface{ Default() }); ok {
		d.Default()
	}
	fillError(reflect.ValueOf(resp).Elem(), reflect.ValueOf(req).Elem(), code, message, !partial)
	adjustErrorResponse(req, resp, code, message)
	return resp
}

// adjustErrorResponse sets the fields in which Kafka's error responses for some APIs differ from the result of
// [fillError].
func adjustErrorResponse(req kmsg.Request, resp kmsg.Response, code int16, message string) {
	switch r := resp.(type) {
	case *kmsg.FindCoordinatorResponse: // Without a coordinator, the node ID and the port are -1.
		r.NodeID, r.Port = -1, -1
		for i := range r.Coordinators {
			c := &r.Coordinators[i]
			c.NodeID, c.Port = -1, -1
			replaceNullWithEmpty(&c.ErrorMessage)
		}
	case *kmsg.OffsetFetchResponse:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				r.Topics[i].Partitions[j].Metadata = new(string)
			}
		}
	case *kmsg.FetchResponse, *kmsg.ShareFetchResponse:
		setEmptyRecords(r)
	case *kmsg.AlterUserSCRAMCredentialsResponse:
		r.Results = scramErrorResults(req.(*kmsg.AlterUserSCRAMCredentialsRequest), code, message)
	}
}

// setEmptyRecords gives every partition of a fetch response empty records instead of null. Kafka does so for failed
// partitions, and librdkafka requires it.
func setEmptyRecords(resp kmsg.Response) {
	switch r := resp.(type) {
	case *kmsg.FetchResponse:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				p := &r.Topics[i].Partitions[j]
				p.RecordBatches = []byte{}
				p.AbortedTransactions = []kmsg.FetchResponseTopicPartitionAbortedTransaction{}
			}
		}
	case *kmsg.ShareFetchResponse:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				r.Topics[i].Partitions[j].Records = []byte{}
			}
		}
	}
}

// scramErrorResults returns one error result for each distinct user in req.
func scramErrorResults(
	req *kmsg.AlterUserSCRAMCredentialsRequest, code int16, message string,
) []kmsg.AlterUserSCRAMCredentialsResponseResult {
	var users []string
	for _, d := range req.Deletions {
		users = append(users, d.Name)
	}
	for i := range req.Upsertions {
		users = append(users, req.Upsertions[i].Name)
	}
	var results []kmsg.AlterUserSCRAMCredentialsResponseResult
	seen := map[string]bool{}
	for _, user := range users {
		if !seen[user] {
			r := kmsg.NewAlterUserSCRAMCredentialsResponseResult()
			r.User, r.ErrorCode, r.ErrorMessage = user, code, nonEmpty(message)
			results = append(results, r)
		}
		seen[user] = true
	}
	return results
}

// omitsPartsOnError reports whether resp, a response or an element of one, has only its own error code when it fails,
// without results for its elements.
func omitsPartsOnError(resp reflect.Value) bool {
	switch r := resp.Addr().Interface().(type) {
	case *kmsg.ElectLeadersResponse, *kmsg.AlterPartitionAssignmentsResponse, *kmsg.ListPartitionReassignmentsResponse,
		*kmsg.DescribeUserSCRAMCredentialsResponse, *kmsg.FetchResponse:
		return false
	case *kmsg.OffsetFetchResponse:
		return r.Version >= 2 && r.Version < firstBatchedOffsetFetchVersion
	case *kmsg.AddPartitionsToTxnResponse:
		return r.Version >= 4
	case *kmsg.LeaveGroupResponse, *kmsg.OffsetDeleteResponse, *kmsg.DescribeQuorumResponse, *kmsg.ShareFetchResponse,
		*kmsg.ShareAcknowledgeResponse,
		*kmsg.AlterShareGroupOffsetsResponse, *kmsg.DeleteShareGroupOffsetsResponse,
		*kmsg.ConsumerGroupHeartbeatResponse, *kmsg.ShareGroupHeartbeatResponse, *kmsg.OffsetFetchResponseGroup,
		*kmsg.DescribeShareGroupOffsetsResponseGroup:
		return true
	}
	return false
}

// isUnknownOnError reports whether a response field is -1 after an error, even if the request has a field with the same
// name.
func isUnknownOnError(field string) bool {
	switch field {
	case "BaseOffset", "HighWatermark", "Timestamp", "Offset", "LowWatermark", "LeaderEpoch", "StartOffset",
		"NumPartitions", "ReplicationFactor":
		return true
	}
	return false
}

// fillError sets the error in the struct resp, copies the identifying fields from the struct req, and adds a failed
// element for each element of req's lists. A response field is filled from the request field of the same name. If
// mayOmitParts is set and [omitsPartsOnError] is true for resp, the lists that have the same name in req stay empty.
func fillError(resp, req reflect.Value, code int16, message string, mayOmitParts bool) {
	mayOmitParts = mayOmitParts && omitsPartsOnError(resp)
	for i := range resp.NumField() {
		field, name := resp.Field(i), resp.Type().Field(i).Name
		reqField := req.FieldByName(name)
		switch {
		case name == "ErrorCode" && field.Kind() == reflect.Int16:
			field.SetInt(int64(code))
		case name == "ErrorMessage" && field.Type() == reflect.TypeFor[*string]():
			field.Set(reflect.ValueOf(nonEmpty(message)))
		case isUnknownOnError(name) && field.CanInt():
			field.SetInt(-1)
		case !reqField.IsValid(), !field.CanSet():
		// The fields of this case are not copied from the request, although they have the same name there.
		case mayOmitParts && (field.Kind() == reflect.Slice || name == "MemberID"), name == "ProtocolType",
			name == "Protocol":
		case field.Type() == reflect.TypeFor[*string]() && reqField.Kind() == reflect.String:
			field.Set(reqField.Addr())
		case field.Kind() == reflect.Slice && reqField.Kind() == reflect.Slice &&
			field.Type().Elem().Kind() == reflect.Struct:
			fillErrorList(field, reqField, code, message)
		case name != "Version" && reqField.Type() == field.Type() && isScalar(field):
			field.Set(reqField)
		}
	}
	// These lists have one name in the request and another in the response.
	for _, list := range []struct{ inRequest, inResponse string }{
		{"TopicNames", "Topics"},
		{"CoordinatorKeys", "Coordinators"},
		{"Creations", "Results"},
		{"Filters", "Results"},
		{"Users", "Results"},
		{"Upsertions", "Results"},
		{"TransactionalIDs", "TransactionStates"},
		{"GroupIDs", "Groups"},
	} {
		reqField, field := req.FieldByName(list.inRequest), resp.FieldByName(list.inResponse)
		if reqField.IsValid() && reqField.Kind() == reflect.Slice && field.IsValid() && field.Len() == 0 {
			fillErrorList(field, reqField, code, message)
		}
	}
}

// fillErrorList sets respList to one failed element for each element of reqList.
func fillErrorList(respList, reqList reflect.Value, code int16, message string) {
	out := reflect.MakeSlice(respList.Type(), reqList.Len(), reqList.Len())
	for i := range reqList.Len() {
		respElement, reqElement := out.Index(i), reqList.Index(i)
		if d, ok := reflect.TypeAssert[interface{ Default() }](respElement.Addr()); ok {
			d.Default()
		}
		if reqElement.Kind() == reflect.Struct {
			const mayOmitParts = true
			fillError(respElement, reqElement, code, message, mayOmitParts)
			continue
		}
		// The request lists names or numbers. Each is copied to the element's first field of the same type.
		identified := false
		for j := range respElement.NumField() {
			f := respElement.Field(j)
			switch {
			case isUnknownOnError(respElement.Type().Field(j).Name) && f.CanInt():
				f.SetInt(-1)
			case respElement.Type().Field(j).Name == "ErrorCode":
				f.SetInt(int64(code))
			case respElement.Type().Field(j).Name == "ErrorMessage":
				f.Set(reflect.ValueOf(nonEmpty(message)))
			case !identified && f.Type() == reqElement.Type():
				f.Set(reqElement)
				identified = true
			case !identified && f.Type() == reflect.PointerTo(reqElement.Type()):
				p := reflect.New(reqElement.Type())
				p.Elem().Set(reqElement)
				f.Set(p)
				identified = true
			}
		}
	}
	respList.Set(out)
}

// isScalar reports whether v is anything but a slice, struct, map or interface. Pointers and arrays, such as nullable
// strings and topic IDs, count as scalars.
func isScalar(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Slice, reflect.Struct, reflect.Map, reflect.Interface:
		return false
	default:
		return true
	}
}
