package protocol

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"testing"
)

func TestAppendRowsMatchesAppendTo(t *testing.T) {
	t.Parallel()
	whole := ListClientConnectionsResponse{Connections: []ListClientConnectionsResponseConnection{
		{ConnectionID: "a", Principal: "User:alice", PrincipalType: "User", ClientPort: 7, ConnectedSince: 8}, {ConnectionID: "b"}, {},
	}}
	var rows []*ListClientConnectionsResponseConnection
	for i := range whole.Connections {
		rows = append(rows, &whole.Connections[i])
	}
	var streamed ListClientConnectionsResponse
	if got, want := streamed.AppendRows([]byte{1}, len(rows), slices.Values(rows)), whole.AppendTo([]byte{1}); !bytes.Equal(got, want) {
		t.Errorf("AppendRows = %x, want %x", got, want)
	}
}

func TestReadRowsAgreesWithReadFromOnEveryPrefixOfAResponse(t *testing.T) {
	t.Parallel()
	sent := similarRows(3)
	sent.ThrottleMillis, sent.ErrorCode = 5, 31
	body := sent.AppendTo(nil)
	for n := range len(body) + 1 {
		var got, want ListClientConnectionsResponse
		rows, err := ReadRows(&got, body[:n], func(r *ListClientConnectionsResponseConnection) *ListClientConnectionsResponseConnection { return r })
		got.Connections = rows
		if wantErr := want.ReadFrom(body[:n]); !errors.Is(err, wantErr) || !reflect.DeepEqual(got, want) {
			t.Errorf("ReadRows(%d bytes) = %+v, %v, want %+v, %v", n, got, err, want, wantErr)
		}
	}
}
