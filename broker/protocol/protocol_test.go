package protocol

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// message has the methods that requests and responses share.
type message interface {
	Key() int16
	MaxVersion() int16
	SetVersion(int16)
	GetVersion() int16
	IsFlexible() bool
	AppendTo([]byte) []byte
	ReadFrom([]byte) error
}

// emptyMessages returns one empty message of each type.
func emptyMessages() map[string]message {
	return map[string]message{
		"ListClientConnectionsRequest":      NewPtrListClientConnectionsRequest(),
		"ListClientConnectionsResponse":     NewPtrListClientConnectionsResponse(),
		"DescribeConnectionsRequest":        NewPtrDescribeConnectionsRequest(),
		"DescribeConnectionsResponse":       NewPtrDescribeConnectionsResponse(),
		"DescribeKernelRequest":             NewPtrDescribeKernelRequest(),
		"DescribeKernelResponse":            NewPtrDescribeKernelResponse(),
		"DescribeClosedConnectionsRequest":  NewPtrDescribeClosedConnectionsRequest(),
		"DescribeClosedConnectionsResponse": NewPtrDescribeClosedConnectionsResponse(),
		"DescribeLimitsRequest":             NewPtrDescribeLimitsRequest(),
		"DescribeLimitsResponse":            NewPtrDescribeLimitsResponse(),
		"CloseConnectionsRequest":           NewPtrCloseConnectionsRequest(),
		"CloseConnectionsResponse":          NewPtrCloseConnectionsResponse(),
		"PushConfigRequest":                 NewPtrPushConfigRequest(),
		"PushConfigResponse":                NewPtrPushConfigResponse(),
		"ConnectionTimelineRequest":         NewPtrDescribeConnectionTimelineRequest(),
		"ConnectionTimelineResponse":        NewPtrDescribeConnectionTimelineResponse(),
		"ClientConfigsRequest":              NewPtrDescribeClientConfigsRequest(),
		"ClientConfigsResponse":             NewPtrDescribeClientConfigsResponse(),
		"DescribeMetadataRequest":           NewPtrDescribeMetadataRequest(),
		"DescribeMetadataResponse":          NewPtrDescribeMetadataResponse(),
	}
}

// fillFields sets every exported field of v except Version to a non-zero value, at any depth. It increments *next for
// each value, so that numbers and strings are distinct.
func fillFields(v reflect.Value, next *int) {
	*next++
	switch v.Kind() {
	case reflect.Struct:
		if tags, ok := reflect.TypeAssert[*kmsg.Tags](v.Addr()); ok {
			tags.Set(uint32(*next), fmt.Append(nil, "tag ", *next))
			return
		}
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && f.Name != "Version" {
				fillFields(v.Field(i), next)
			}
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillFields(v.Elem(), next)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		for i := range v.Len() {
			fillFields(v.Index(i), next)
		}
	case reflect.String:
		v.SetString(fmt.Sprint("text ", *next))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Uint8, reflect.Uint64:
		v.SetUint(uint64(*next))
	case reflect.Float64:
		v.SetFloat(float64(*next) + 0.5)
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(int64(*next))
	default:
		panic("a field of a kind that messages do not have: " + v.Type().String())
	}
}

// diffMessages returns the differences between two messages, including their unexported fields, or "" if they are
// equal.
func diffMessages(a, b message) string {
	return cmp.Diff(a, b, cmp.AllowUnexported(
		ListClientConnectionsRequest{}, ListClientConnectionsResponse{}, DescribeConnectionsRequest{},
		DescribeConnectionsResponse{}, DescribeKernelRequest{}, DescribeKernelResponse{},
		DescribeClosedConnectionsRequest{}, DescribeClosedConnectionsResponse{}, DescribeLimitsRequest{}, DescribeLimitsResponse{},
		CloseConnectionsRequest{}, CloseConnectionsResponse{}, DescribeConnectionTimelineRequest{}, DescribeConnectionTimelineResponse{},
		DescribeClientConfigsRequest{}, DescribeClientConfigsResponse{}, DescribeMetadataRequest{}, DescribeMetadataResponse{},
		PushConfigRequest{}, PushConfigResponse{},
		kmsg.Tags{},
	))
}

// newEmptyMessage returns a zero message of the same type as m.
func newEmptyMessage(m message) message {
	return reflect.New(reflect.TypeOf(m).Elem()).Interface().(message)
}

func TestMessagesRoundTrip(t *testing.T) {
	for name, m := range emptyMessages() {
		t.Run(name, func(t *testing.T) {
			empty := newEmptyMessage(m)
			if err := empty.ReadFrom(m.AppendTo(nil)); err != nil {
				t.Fatalf("ReadFrom() of an empty message = %v", err)
			}
			if diff := diffMessages(m, empty); diff != "" {
				t.Errorf("an empty message changed (-want +got):\n%s", diff)
			}
			fillFields(reflect.ValueOf(m).Elem(), new(int))
			got := newEmptyMessage(m)
			if err := got.ReadFrom(m.AppendTo(nil)); err != nil {
				t.Fatalf("ReadFrom() = %v", err)
			}
			if diff := diffMessages(m, got); diff != "" {
				t.Errorf("a full message changed (-want +got):\n%s", diff)
			}
			if err := got.ReadFrom(empty.AppendTo(nil)); err != nil {
				t.Fatalf("ReadFrom() into a used message = %v", err)
			}
			if diff := diffMessages(empty, got); diff != "" {
				t.Errorf("a used message keeps old fields (-want +got):\n%s", diff)
			}
		})
	}
}

func TestTruncatedMessagesAreErrors(t *testing.T) {
	for name, m := range emptyMessages() {
		t.Run(name, func(t *testing.T) {
			fillFields(reflect.ValueOf(m).Elem(), new(int))
			whole := m.AppendTo(nil)
			for n := range whole {
				if err := newEmptyMessage(m).ReadFrom(whole[:n]); err == nil {
					t.Errorf("ReadFrom() of the first %d of %d bytes succeeds", n, len(whole))
				}
			}
			if err := newEmptyMessage(m).ReadFrom(append(whole, "more"...)); err != nil {
				t.Errorf("ReadFrom() with bytes after the body = %v", err)
			}
		})
	}
}

// The expected bytes were derived from the schema in KIP-1329, not from the encoder.
func TestListClientConnectionsEncodingMatchesKIP1329(t *testing.T) {
	text := func(s string) string { return fmt.Sprintf("%02x", len(s)+1) + hex.EncodeToString([]byte(s)) }
	req := NewPtrListClientConnectionsRequest()
	checkEncoding(t, "a request without filters", req, "00"+"00"+"00"+"00")
	principal, address, listener := "User:alice", "::1", "SASL_SSL"
	req.PrincipalFilter, req.ClientAddressFilter, req.ListenerFilter = &principal, &address, &listener
	checkEncoding(t, "a request with filters", req, text(principal)+text(address)+text(listener)+"00")
	empty := ""
	req.PrincipalFilter, req.ClientAddressFilter, req.ListenerFilter = &empty, nil, &empty
	checkEncoding(t, "a request with empty filters", req, "01"+"00"+"01"+"00")

	resp := NewPtrListClientConnectionsResponse()
	resp.ErrorCode = 31
	checkEncoding(t, "a refusal", resp, "00000000"+"001f"+"01"+"00")
	resp.ErrorCode, resp.ThrottleMillis = 0, 7
	resp.Connections = []ListClientConnectionsResponseConnection{{
		ConnectionID:     "10.0.0.1:9092-10.0.0.5:54321-2-0",
		Principal:        "User:alice",
		PrincipalType:    "User",
		ClientAddress:    "10.0.0.5",
		ClientPort:       54321,
		ListenerName:     "SASL_SSL",
		SecurityProtocol: "SASL_SSL",
		SoftwareName:     "apache-kafka-java",
		SoftwareVersion:  "4.4.0",
		ConnectedSince:   1_790_000_000_000,
	}}
	checkEncoding(t, "a response", resp, "00000007"+"0000"+"02"+
		text("10.0.0.1:9092-10.0.0.5:54321-2-0")+text("User:alice")+text("User")+text("10.0.0.5")+"0000d431"+
		text("SASL_SSL")+text("SASL_SSL")+text("apache-kafka-java")+text("4.4.0")+"000001a0c4506c00"+"00"+"00")
}

// The expected bytes were derived from the schema in KIP-1324, not from the encoder.
func TestPushConfigEncodingMatchesKIP1324(t *testing.T) {
	text := func(s string) string { return fmt.Sprintf("%02x", len(s)+1) + hex.EncodeToString([]byte(s)) }
	req := NewPtrPushConfigRequest()
	checkEncoding(t, "an empty request", req, "01"+"00")
	req.Configs = []PushConfigRequestConfig{
		{Key: "acks", Value: "all", Type: ConfigTypeString, IsDefault: true},
		{Key: "linger.ms", Value: "5", Type: ConfigTypeLong},
		{Key: "x", Type: -1},
	}
	checkEncoding(t, "a request", req, "04"+text("acks")+text("all")+"02"+"01"+"00"+text("linger.ms")+text("5")+"05"+"00"+"00"+text("x")+"01"+"ff"+"00"+"00"+"00")

	resp := NewPtrPushConfigResponse()
	checkEncoding(t, "a response", resp, "00000000"+"0000"+"00"+"00")
	errMessage := "too large"
	resp.ThrottleMillis, resp.ErrorCode, resp.ErrorMessage = 7, CodeConfigTooLarge, &errMessage
	checkEncoding(t, "a refusal", resp, "00000007"+"0089"+text(errMessage)+"00")
}

func TestEncodingOfBrokerlabMessagesIsStable(t *testing.T) {
	req := NewPtrDescribeConnectionsRequest()
	prefix := "10.0.0.0/8"
	req.AddressFilter, req.PageSize, req.Cursor, req.Kernel = &prefix, 256, []byte{9}, true
	checkEncoding(t, "DescribeConnections", req, "00"+"0b"+hex.EncodeToString([]byte(prefix))+"00"+"00"+"00"+"00000100"+"0209"+"01"+"00")

	resp := NewPtrDescribeConnectionsResponse()
	resp.NodeID, resp.Total = 1, 1
	resp.Connections = []DescribeConnectionsResponseConnection{{
		State:  StateOpen,
		SASL:   &DescribeConnectionsResponseSASL{Mechanism: "PLAIN", AuthenticatedSince: 2},
		Kernel: &DescribeConnectionsResponseKernel{State: "ESTAB", RTTMicros: 3},
	}}
	checkEncoding(t, "DescribeConnections response", resp, "00000000"+"0000"+"00"+"00000001"+"0000000000000001"+"00"+"01"+"01"+"02"+
		"01010101"+"00000000"+"01"+"00000000"+"01010101"+"00"+"05"+hex.EncodeToString([]byte("open"))+
		strings.Repeat("0000000000000000", 6)+
		"ff"+
		"01"+"06"+hex.EncodeToString([]byte("PLAIN"))+"0000000000000002"+"00"+
		"01"+"06"+hex.EncodeToString([]byte("ESTAB"))+"01"+"0000000000000003"+"0000000000000000"+"0000000000000000"+"00"+
		"00"+"00")

	closed := NewPtrDescribeClosedConnectionsResponse()
	closed.NodeID, closed.Incarnation, closed.Sequence, closed.Capacity, closed.CompleteSince, closed.Time = 1, 2, 3, 4, 6, 5
	closed.Connections = []DescribeClosedConnectionsResponseConnection{{Sequence: 3, Reason: "idle", ClientPort: 7, ClosedAt: 8}}
	checkEncoding(t, "DescribeClosedConnections response", closed, "00000000"+"0000"+"00"+"00000001"+"0000000000000002"+"0000000000000003"+"00000004"+
		"0000000000000006"+"0000000000000005"+"02"+"0000000000000003"+"01"+"01"+"01"+"01"+"00000007"+"01"+"01"+"01"+"01"+"00"+"0000000000000000"+"0000000000000008"+
		"05"+hex.EncodeToString([]byte("idle"))+strings.Repeat("0000000000000000", 2)+"00"+"00")

	shut := NewPtrCloseConnectionsRequest()
	shut.ConnectionIDs, shut.Most, shut.ValidateOnly = []string{"a"}, 3, true
	checkEncoding(t, "CloseConnections", shut, "0000000000"+"02"+"0261"+"00"+"00000003"+"01"+"00")

	limits := NewPtrDescribeLimitsResponse()
	limits.NodeID, limits.Time, limits.AddressCount = 1, 2, 3
	limits.Limits = []DescribeLimitsResponseLimit{{Name: "max.connections", Value: NoLimit, InUse: 1.5}}
	checkEncoding(t, "DescribeLimits response", limits, "00000000"+"0000"+"00"+"00000001"+"0000000000000002"+
		"02"+"10"+hex.EncodeToString([]byte("max.connections"))+"010101"+"000000007fffffff"+"0101"+"3ff8000000000000"+"0101"+"00"+
		"01"+"00000003"+"01"+"00")

	kernel := NewPtrDescribeKernelResponse()
	kernel.Mode, kernel.Lost = "full", []DescribeKernelResponseLost{{Cause: "map full", Count: 5}}
	checkEncoding(t, "DescribeKernel response", kernel, "00000000"+"0000"+"00"+"00000000"+"05"+hex.EncodeToString([]byte("full"))+"01"+"01"+
		"01"+strings.Repeat("0000000000000000", 12)+"00"+
		"02"+"09"+hex.EncodeToString([]byte("map full"))+"0000000000000005"+"00"+"00")
}

// checkEncoding fails the test unless m encodes to want, which is in hexadecimal.
func checkEncoding(t *testing.T, name string, m message, want string) {
	t.Helper()
	if got := hex.EncodeToString(m.AppendTo(nil)); got != want {
		t.Errorf("%s = %s,\nwant %s", name, got, want)
	}
}

func TestArrayBoundsAreTheSizesOfEmptyElements(t *testing.T) {
	size := func(fields func(*codec)) int { return len(appendTo(nil, fields)) }
	for name, c := range map[string]struct{ bound, size int }{
		"listed connection":    {minListedConnectionSize, size(new(ListClientConnectionsResponseConnection).fields)},
		"described connection": {minDescribedConnectionSize, size(new(DescribeConnectionsResponseConnection).fields)},
		"closed connection":    {minClosedConnectionSize, size(new(DescribeClosedConnectionsResponseConnection).fields)},
		"kernel gauge":         {minKernelGaugeSize, size(new(DescribeKernelResponseGauge).fields)},
		"kernel port":          {minKernelPortSize, size(new(DescribeKernelResponsePort).fields)},
		"kernel source":        {minKernelSourceSize, size(new(DescribeKernelResponseSource).fields)},
		"kernel lost":          {minKernelLostSize, size(new(DescribeKernelResponseLost).fields)},
		"limit":                {minLimitSize, size(new(DescribeLimitsResponseLimit).fields)},
		"limited listener":     {minLimitListenerSize, size(new(DescribeLimitsResponseListener).fields)},
		"accept queue":         {minLimitQueueSize, size(new(DescribeLimitsResponseQueue).fields)},
		"next connection":      {minLimitNextSize, size(new(DescribeLimitsResponseNext).fields)},
		"limited address":      {minLimitAddressSize, size(new(DescribeLimitsResponseAddress).fields)},
		"closing connection":   {minClosingConnectionSize, size(new(CloseConnectionsResponseConnection).fields)},
		"timeline":             {minTimelineSize, size(new(DescribeConnectionTimelineResponseConnection).fields)},
		"pushed configuration": {minPushedConfigSize, size(new(PushConfigRequestConfig).fields)},
		"client's configs":     {minClientConfigsSize, size(new(DescribeClientConfigsResponseClient).fields)},
		"kept configuration":   {minConfigurationSize, size(new(DescribeClientConfigsResponseConfiguration).fields)},
		"kept entry":           {minPushedEntrySize, size(new(DescribeClientConfigsResponseEntry).fields)},
		"metadata's broker":    {minMetadataBrokerSize, size(new(DescribeMetadataResponseBroker).fields)},
		"metadata's listener":  {minMetadataListenerSize, size(new(DescribeMetadataResponseListener).fields)},
		"timeline event":       {minTimelineEventSize, size(new(DescribeConnectionTimelineResponseEvent).fields)},
	} {
		if c.bound != c.size {
			t.Errorf("bound of a %s = %d, but an empty one takes %d bytes", name, c.bound, c.size)
		}
	}
}

func TestOversizedLengthPrefixesAreRejected(t *testing.T) {
	huge := []byte{0xff, 0xff, 0xff, 0xff, 0x0f}
	list := append([]byte{0, 0, 0, 0, 0, 0}, huge...)
	tags := append([]byte{0, 0, 0}, huge...)
	value := append([]byte{0, 0, 0, 1, 1}, huge...)
	for name, c := range map[string]struct {
		m message
		b []byte
	}{
		"array": {NewPtrListClientConnectionsResponse(), list},
		"tags":  {NewPtrListClientConnectionsRequest(), tags},
		"tag":   {NewPtrListClientConnectionsRequest(), value},
		"text":  {NewPtrListClientConnectionsRequest(), huge},
		"bytes": {NewPtrDescribeConnectionsRequest(), append(make([]byte, 9), huge...)},
	} {
		if err := c.m.ReadFrom(c.b); err == nil {
			t.Errorf("ReadFrom() of an endless %s succeeds", name)
		}
		if n := testing.AllocsPerRun(10, func() { _ = c.m.ReadFrom(c.b) }); n > 8 {
			t.Errorf("ReadFrom() of an endless %s makes %v allocations", name, n)
		}
	}
}

func TestAPIKeysCanBeOverridden(t *testing.T) {
	standard := DefaultKeys()
	for _, c := range []struct {
		req interface {
			kmsg.Request
			SetKey(int16)
		}
		want int16
	}{
		{NewPtrListClientConnectionsRequest(), standard.ListClientConnections},
		{NewPtrDescribeConnectionsRequest(), standard.DescribeConnections},
		{NewPtrDescribeKernelRequest(), standard.DescribeKernel},
		{NewPtrDescribeClosedConnectionsRequest(), standard.DescribeClosed},
		{NewPtrDescribeLimitsRequest(), standard.DescribeLimits},
		{NewPtrCloseConnectionsRequest(), standard.CloseConnections},
		{NewPtrDescribeConnectionTimelineRequest(), standard.DescribeTimeline},
		{NewPtrDescribeClientConfigsRequest(), standard.DescribeClientConfigs},
		{NewPtrDescribeMetadataRequest(), standard.DescribeMetadata},
		{NewPtrPushConfigRequest(), standard.PushConfig},
	} {
		if got := c.req.Key(); got != c.want || c.req.ResponseKind().Key() != c.want {
			t.Errorf("%T has key %d and expects an answer with %d, want %d", c.req, got, c.req.ResponseKind().Key(), c.want)
		}
		c.req.SetKey(20000)
		resp := c.req.ResponseKind()
		if c.req.Key() != 20000 || resp.Key() != 20000 || resp.RequestKind().Key() != 20000 {
			t.Errorf("%T, moved to 20000, has key %d and expects an answer with %d", c.req, c.req.Key(), resp.Key())
		}
		if !c.req.IsFlexible() || !resp.IsFlexible() || c.req.MaxVersion() != 0 {
			t.Errorf("%T is not flexible, or has more than version 0", c.req)
		}
	}
}

func TestCursorRoundTripsAndRejectsInvalidBytes(t *testing.T) {
	want := Cursor{Incarnation: -5, Slot: 1 << 63}
	got, err := ParseCursor(want.AppendTo(nil))
	if err != nil || got != want {
		t.Errorf("ParseCursor() = %v, %v, want %v", got, err, want)
	}
	for _, b := range [][]byte{nil, {}, {0}, make([]byte, cursorSize+1), append([]byte{1}, make([]byte, cursorSize-1)...)} {
		if _, err := ParseCursor(b); !errors.Is(err, ErrCursor) {
			t.Errorf("ParseCursor(%x) = %v, want %v", b, err, ErrCursor)
		}
	}
}

// Any input that ReadFrom accepts must encode to bytes that survive another round trip unchanged.
func FuzzReadFrom(f *testing.F) {
	constructors := []func() message{
		func() message { return NewPtrListClientConnectionsRequest() },
		func() message { return NewPtrListClientConnectionsResponse() },
		func() message { return NewPtrDescribeConnectionsRequest() },
		func() message { return NewPtrDescribeConnectionsResponse() },
		func() message { return NewPtrDescribeKernelRequest() },
		func() message { return NewPtrDescribeKernelResponse() },
		func() message { return NewPtrDescribeClosedConnectionsRequest() },
		func() message { return NewPtrDescribeClosedConnectionsResponse() },
		func() message { return NewPtrDescribeLimitsRequest() },
		func() message { return NewPtrDescribeLimitsResponse() },
		func() message { return NewPtrCloseConnectionsRequest() },
		func() message { return NewPtrCloseConnectionsResponse() },
		func() message { return NewPtrDescribeConnectionTimelineRequest() },
		func() message { return NewPtrDescribeConnectionTimelineResponse() },
		func() message { return NewPtrDescribeClientConfigsRequest() },
		func() message { return NewPtrDescribeClientConfigsResponse() },
		func() message { return NewPtrDescribeMetadataRequest() },
		func() message { return NewPtrDescribeMetadataResponse() },
		func() message { return NewPtrPushConfigRequest() },
		func() message { return NewPtrPushConfigResponse() },
	}
	for i, kind := range constructors {
		m := kind()
		f.Add(uint8(i), m.AppendTo(nil))
		fillFields(reflect.ValueOf(m).Elem(), new(int))
		f.Add(uint8(i), m.AppendTo(nil))
	}
	const listResponseIndex = 1 // the index of ListClientConnectionsResponse in constructors
	encodedListing := similarRows(3).AppendTo(nil)
	for n := range len(encodedListing) + 1 {
		f.Add(uint8(listResponseIndex), encodedListing[:n])
	}
	f.Fuzz(func(t *testing.T, kind uint8, b []byte) {
		m := constructors[int(kind)%len(constructors)]()
		if err := m.ReadFrom(b); err != nil {
			return
		}
		first := m.AppendTo(nil)
		decoded := newEmptyMessage(m)
		if err := decoded.ReadFrom(first); err != nil {
			t.Fatalf("ReadFrom() of what %T wrote = %v", m, err)
		}
		if second := decoded.AppendTo(nil); !bytes.Equal(first, second) {
			t.Fatalf("%T was written as %x, then as %x", m, first, second)
		}
	})
}

func BenchmarkReadFrom(b *testing.B) {
	resp := NewPtrListClientConnectionsResponse()
	for i := range 10_000 {
		resp.Connections = append(resp.Connections, ListClientConnectionsResponseConnection{
			ConnectionID: fmt.Sprintf("10.0.0.1:9092-10.0.0.5:%d-2-0", i), Principal: "User:alice", PrincipalType: "User",
			ClientAddress: "10.0.0.5", ClientPort: int32(i), ListenerName: "SSL", SecurityProtocol: "SSL",
			SoftwareName: "apache-kafka-java", SoftwareVersion: "4.4.0", ConnectedSince: 1,
		})
	}
	body := resp.AppendTo(nil)
	b.SetBytes(int64(len(body)))
	for b.Loop() {
		if err := resp.ReadFrom(body); err != nil {
			b.Fatal(err)
		}
	}
}
