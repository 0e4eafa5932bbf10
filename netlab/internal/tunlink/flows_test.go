package tunlink

import (
	"net/netip"
	"testing"
	"time"
)

// tcpSegment returns the header of a segment of one fixed TCP connection. direction is outbound or inbound.
func tcpSegment(direction int, flags byte) *packetHeader {
	ends := flowKey{netip.MustParseAddrPort("10.1.0.1:40000"), netip.MustParseAddrPort("198.18.0.1:9092")}
	return &packetHeader{from: ends[direction], to: ends[1-direction], isTCP: true, flags: flags}
}

func TestASilentConnectionIsDroppedInBothDirectionsUntilANewSYN(t *testing.T) {
	table := flowTable{}
	for i, step := range []struct {
		at        time.Duration
		direction int
		flags     byte
		pass      bool
	}{
		{0, outbound, flagSYN, true},
		{9, inbound, flagSYN | flagACK, true},
		{18, outbound, flagACK, true}, // each packet restarts the timeout
		{28, outbound, flagACK, false},
		{29, inbound, flagACK, false},
		{30, outbound, flagRST, false},
		{31, inbound, flagFIN | flagACK, false},
		{32, outbound, flagSYN, true},
		{33, inbound, flagSYN | flagACK, true},
		{34, outbound, flagFIN | flagACK, true},
		{44, inbound, flagACK, false}, // half-closed connections time out too
	} {
		if got := table.admit(tcpSegment(step.direction, step.flags), step.direction, step.at, 10); got != step.pass {
			t.Errorf("packet %d at %d: pass = %t, want %t", i, step.at, got, step.pass)
		}
	}
}

func TestADroppedConnectionStaysDroppedWithoutTheTimeout(t *testing.T) {
	for silent, pass := range map[time.Duration]bool{9: true, 10: false} {
		table := flowTable{}
		table.admit(tcpSegment(outbound, flagSYN), outbound, 0, 10)
		table.markExpired(silent, 10)
		if got := table.admit(tcpSegment(outbound, flagACK), outbound, 100, 0); got != pass {
			t.Errorf("silent for %d of 10 when the timeout is turned off: pass = %t, want %t", silent, got, pass)
		}
	}
}

func TestEndedConnectionsAreForgotten(t *testing.T) {
	for _, last := range []byte{flagFIN | flagACK, flagRST} {
		table := flowTable{}
		table.admit(tcpSegment(outbound, flagSYN), outbound, 0, 10)
		table.admit(tcpSegment(outbound, flagFIN|flagACK), outbound, 1, 10)
		table.admit(tcpSegment(inbound, last), inbound, 2, 10)
		if !table.admit(tcpSegment(outbound, flagACK), outbound, 3, 10) || len(table) != 0 {
			t.Errorf("after flags %#x: %d connections, want none, and the last ACK to pass", last, len(table))
		}
	}
}

func TestAFullTableForgetsTheOlderHalf(t *testing.T) {
	table, h := flowTable{}, tcpSegment(outbound, flagSYN)
	for i := range maxFlows + 1 {
		h.from = netip.AddrPortFrom(h.from.Addr().Next(), 1)
		table.admit(h, outbound, time.Duration(i), 0)
	}
	if _, kept := table[flowKey{h.from, h.to}]; !kept || len(table) != maxFlows/2 {
		t.Errorf("%d connections, the newest among them: %t, want %d, true", len(table), kept, maxFlows/2)
	}
}

func TestTruncatedPacketsAreNotTCP(t *testing.T) {
	v4, v6 := make([]byte, 44), make([]byte, 60)
	v4[0], v4[9], v4[24+13] = 0x46, 6, flagSYN // with four bytes of options
	v6[0], v6[6], v6[40+13] = 0x60, 6, flagSYN
	for _, p := range [][]byte{v4, v6} {
		if h := parseHeader(p); !h.isTCP || h.flags != flagSYN {
			t.Errorf("parseHeader(%x) = %+v, want a SYN", p, h)
		}
		for n := range p {
			if parseHeader(p[:n]).isTCP {
				t.Errorf("parseHeader(%x) is TCP, want not", p[:n])
			}
		}
	}
}
