package protocol

import (
	"bytes"
	"testing"
)

// A release that does not know the field must still read the response.
func TestAKernelListenersAddressIsTaggedFieldZero(t *testing.T) {
	known := DescribeKernelResponse{Ports: []DescribeKernelResponsePort{{Port: 9092, Address: "127.0.0.1"}}}
	unknown := DescribeKernelResponse{Ports: []DescribeKernelResponsePort{{Port: 9092}}}
	unknown.Ports[0].UnknownTags.Set(0, []byte("\x0a127.0.0.1"))
	if got, want := known.AppendTo(nil), unknown.AppendTo(nil); !bytes.Equal(got, want) {
		t.Errorf("AppendTo() = %x, want %x", got, want)
	}
	var read DescribeKernelResponse
	if err := read.ReadFrom(known.AppendTo(nil)); err != nil || read.Ports[0].Address != "127.0.0.1" || read.Ports[0].UnknownTags.Len() != 0 {
		t.Errorf("ReadFrom() = %+v, %v, want the address and no unknown tag", read, err)
	}
	unknown.Ports[0].UnknownTags.Set(0, []byte("\x0a127"))
	if err := read.ReadFrom(unknown.AppendTo(nil)); err == nil {
		t.Error("ReadFrom(a truncated address) = nil, want an error")
	}
}
