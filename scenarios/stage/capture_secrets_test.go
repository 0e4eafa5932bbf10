package stage

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
)

func TestACaptureKeepsOnlyTheSizeOfABareSASLToken(t *testing.T) {
	t.Parallel()
	headers := make([]byte, 14+20+20) // Ethernet, IPv4 and TCP, each without options
	binary.BigEndian.PutUint16(headers[12:], unix.ETH_P_IP)
	headers[14], headers[14+9], headers[14+20+12] = 0x45, unix.IPPROTO_TCP, 5<<4
	bare := func(token string) []byte {
		return append(binary.BigEndian.AppendUint32(nil, uint32(len(token))), token...)
	}
	request := func(req kmsg.Request) []byte {
		return kmsg.NewRequestFormatter(kmsg.FormatterClientID("orders")).AppendRequest(nil, req, 0x01010101)
	}
	for name, c := range map[string]struct {
		data    []byte
		isToken bool
	}{
		"PLAIN":            {bare("\x00etl\x00made-up"), true},
		"PLAIN with an ID": {bare("etl\x00etl\x00made-up"), true},
		"a short PLAIN":    {bare("\x00a\x00b"), true},
		"SCRAM":            {bare("c=biws,r=nonce,p=bWFkZS11cA=="), true},
		"OAUTHBEARER":      {bare("n,,\x01auth=Bearer made-up\x01\x01"), true},
		"SaslHandshake":    {request(&kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}), false},
		"ApiVersions":      {request(&kmsg.ApiVersionsRequest{Version: 2}), false},
		"a part of a body": {[]byte("the text of a record"), false},
		"no data":          {nil, false},
	} {
		want := len(c.data)
		if c.isToken {
			want = sizeBytes
		}
		if got := len(cutBeforeSecret(slices.Concat(headers, c.data))) - len(headers); got != want {
			t.Errorf("%s: %d bytes are kept, want %d", name, got, want)
		}
	}
}
