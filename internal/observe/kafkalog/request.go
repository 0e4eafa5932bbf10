package kafkalog

import (
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// requestEntry is an entry of the request log.
type requestEntry struct {
	identity

	api            kmsg.Key
	apiVersion     int16
	deprecated     bool
	body, response string // JSON; the response has more text after it
	connection     string
	client         netip.Addr
	listener       string
}

// readRequest counts an entry of the request log.
func (r *reader) readRequest(prefix, text string) error {
	if strings.HasPrefix(text, "RequestHeader(") || strings.HasPrefix(text, "{api_key") {
		return errors.New("the request is not logged as JSON, as before Kafka 2.8; logs of 2.8 and later are read")
	}
	end := strings.LastIndexByte(text, '}') + 1
	e, err := r.parseRequest(text[:end])
	if err != nil {
		return err
	}
	_, at, err := r.readLayout(prefix, text[end:])
	if err != nil {
		return err
	}
	r.file.Requests++
	if e.deprecated {
		r.file.Deprecated++
	} else {
		r.requestPeriods = r.requestPeriods.with(at)
	}
	r.addToApplication(&e, at)
	if n := listsIn(e.api, e.apiVersion, e.body); n > 0 {
		r.allTopicsRequests[call{Caller{e.principal, e.client}, e.api.Name()}] += n
	}
	if e.api == kmsg.ConsumerGroupHeartbeat && after(e.body, `subscribedTopicRegex":`).Str != "" {
		r.log.listers[Caller{e.principal, e.client}] = true
	}
	if e.api == kmsg.Metadata {
		r.addMetadata(e.response)
	}
	if e.api == kmsg.InitProducerID && after(e.response, `errorCode":`).Int() == int64(kerr.ClusterAuthorizationFailed.Code) {
		r.addCheck(r.seriesOf(deniedProducerID(Caller{e.principal, e.client})), acl.ClusterName, at)
	}
	return nil
}

// deniedProducerID is the check that fails for an idempotent producer without WRITE on any topic. The authorizer logs it only at
// TRACE, so it is taken from the response. That names no rule.
func deniedProducerID(c Caller) Decision {
	q := acl.Query{Principal: c.Principal, Client: c.Client, Operation: acl.IdempotentWrite, Type: acl.Cluster}
	return Decision{Query: q, Request: "InitProducerId", Trace: true, Rule: FromResponse}
}

// FromResponse is the Rule of a denial that the request log shows.
const FromResponse = "Response"

// dropRepeatedDenials removes the authorizer's entries for the denials that the request log has too.
func (r *reader) dropRepeatedDenials() {
	r.log.Series = slices.DeleteFunc(r.log.Series, func(s *Series) bool {
		fromResponse := r.series[deniedProducerID(s.Caller())]
		isDenial := s.Operation == acl.IdempotentWrite && s.Request == "InitProducerId" && !s.Allowed
		return isDenial && fromResponse != nil && fromResponse != s
	})
}

// parseRequest relies on Kafka's order of fields: header, request, response, connection, durations and sender.
func (r *reader) parseRequest(text string) (requestEntry, error) {
	start, rest, _ := strings.Cut(text, `,"response":`)
	header, body, _ := strings.Cut(start, `,"request":`)
	response, end, _ := strings.Cut(rest, `connection":"`)
	connection, end, _ := strings.Cut(end, `"`)
	_, end, hasSender := strings.Cut(end, `principal":`)
	key := after(header, `ApiKey":`)
	version := after(header, `ApiVersion":`)
	e := requestEntry{api: kmsg.Key(key.Int()), apiVersion: int16(version.Int()), body: body, response: response, connection: connection}

	// Validating a response is slow, and only that of Metadata is parsed.
	seemsValid := e.api != kmsg.Metadata && looksWhole(rest) && validJSON(header+"}") && validJSON(body)
	isValid := seemsValid || validJSON(text)
	if !hasSender || !isValid {
		return e, errCutOff
	}
	from := r.senders.get(end, parseSender)
	e.identity = identity{after(header, `clientId":`).Str, from.principal, from.software, from.version, strings.HasPrefix(header, `{"isForwarded":true`)}
	e.listener = from.listener
	e.deprecated = strings.Contains(header, `Deprecated":true`)
	e.client, _ = parseConnection(connection)
	if e.software == "unknown" {
		e.software = gjson.Get(body, "clientSoftwareName").Str
		e.version = gjson.Get(body, "clientSoftwareVersion").Str
	}
	hasAPI := key.Type == gjson.Number && version.Type == gjson.Number
	if !hasAPI || !e.client.IsValid() || e.principal == "" {
		return e, errors.New("the request lacks a valid API key, version, connection or principal")
	}
	return e, nil
}

// parseConnection returns the client's address and the listener's port in Kafka's ID of a connection, LOCAL:PORT-REMOTE:PORT-INDEX.
func parseConnection(id string) (client netip.Addr, port int) {
	local, remote, _ := strings.Cut(id[:max(strings.LastIndexByte(id, ':'), 0)], "-")
	client, _ = netip.ParseAddr(strings.Trim(remote, "[]"))
	port, _ = strconv.Atoi(local[strings.LastIndexByte(local, ':')+1:])
	return client.Unmap(), port
}

// after returns the value of the first key with this end. No client's text imitates the end of a key, as its quotes are escaped.
func after(text, key string) gjson.Result {
	_, value, _ := strings.Cut(text, key)
	return gjson.Parse(value)
}

// sender is the end of an entry, from the value of its principal on. It is zero if that is damaged.
type sender struct{ principal, listener, software, version string }

func parseSender(text string) sender {
	text = `{"principal":` + text
	if !validJSON(text) {
		return sender{}
	}
	values := gjson.GetMany(text, "principal", "listener", "clientInformation.softwareName", "clientInformation.softwareVersion")
	return sender{values[0].Str, values[1].Str, values[2].Str, values[3].Str}
}

// looksWhole is a fast check of text that is not read: its brackets and quotes pair up, and no other entry starts in it.
func looksWhole(text string) bool {
	return strings.Count(text, "{")+1 == strings.Count(text, "}") && strings.Count(text, "[") == strings.Count(text, "]") &&
		strings.Count(text, `"`)%2 == 0 && !strings.Contains(text, `Header":`)
}
