package protocol

import (
	"fmt"
	"reflect"
	"testing"
)

// similarRows returns a listing whose principals differ only in bytes that [codec.sharedString] does not hash. Some of
// its addresses are part of the connection ID.
func similarRows(n int) *ListClientConnectionsResponse {
	resp := NewPtrListClientConnectionsResponse()
	for i := range n {
		resp.Connections = append(resp.Connections, ListClientConnectionsResponseConnection{
			ConnectionID: fmt.Sprint("id-", i), ClientAddress: []string{"0", "", "3", "30"}[i%4],
			Principal: fmt.Sprintf("U%d:similar", i%3), PrincipalType: "User", ListenerName: "SSL",
		})
	}
	return resp
}

func TestRepeatedValuesAreReadExactlyAndCopied(t *testing.T) {
	t.Parallel()
	want := similarRows(10)
	body := want.AppendTo(nil)
	got := NewPtrListClientConnectionsResponse()
	err := got.ReadFrom(body)
	clear(body)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("ReadFrom() = %+v, %v, want %+v", got, err, want)
	}
}

func TestANullInThePlaceOfARepeatedValueIsAnError(t *testing.T) {
	t.Parallel()
	var value string
	if err := readFrom([]byte{0}, func(c *codec) { c.sharedString(&value) }); err == nil {
		t.Errorf("read of null = %q, want an error", value)
	}
}
