package fidelity

import (
	"crypto/tls"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// unfinishedCases returns the cases about connections that have not completed their TLS handshake or login, or that
// speak the wrong protocol.
func unfinishedCases() []limitCase {
	return []limitCase{
		{name: "unfinished/a handshake that does not begin holds a slot, until its client leaves", run: func(f *limitFixture) {
			f.setConfigs("listener.name.ssl.max.connections=2")
			silent := []*limitClient{f.connect("silent", "SSL", ""), f.connect("silent too", "SSL", "")}
			w := f.connect("w", "SSL", "")
			f.expectWaiting(w)
			f.expectOpen(silent...)
			silent[1].close()
			f.expectServed(w)
		}},
		{name: "unfinished/half a handshake holds a slot, and gives it back by a reset", run: func(f *limitFixture) {
			f.setConfigs("listener.name.sasl_ssl.max.connections=1")
			half := f.connect("half", "SASL_SSL", "")
			_, _ = half.tcp.Write(clientHello(f)[:60])
			w := f.connect("w", "SASL_SSL", "")
			f.expectWaiting(w)
			f.expectOpen(half)
			half.reset()
			f.expectServed(w)
		}},
		{name: "unfinished/a handshake that stops after its first message holds a slot", run: func(f *limitFixture) {
			f.setConfigs("listener.name.ssl.max.connections=1")
			half := f.connect("half", "SSL", "")
			_, _ = half.tcp.Write(clientHello(f))
			w := f.connect("w", "SSL", "")
			f.expectWaiting(w)
			half.close()
			f.expectServed(w)
		}},
		{name: "unfinished/who speaks no TLS is ended, and its slot is free", run: func(f *limitFixture) {
			f.setConfigs("listener.name.ssl.max.connections=1")
			plain := f.connect("plain", "SSL", "")
			w := f.connect("w", "SSL", "")
			_, _ = plain.tcp.Write([]byte("\x00\x00\x00\x0a\x00\x12\x00\x00\x00\x00\x00\x01\xff\xff"))
			f.expectServed(w)
			f.record("plain", drainUntilClosed(plain, true), stateClosed)
		}},
		{name: "unfinished/who fails to verify the broker is ended, and its slot is free", run: func(f *limitFixture) {
			f.setConfigs("listener.name.ssl.max.connections=1")
			distrusting := f.connect("doubting", "SSL", "")
			w := f.connect("w", "SSL", "")
			err := tls.Client(distrusting.tcp, &tls.Config{ServerName: "nobody.invalid", MinVersion: tls.VersionTLS12}).HandshakeContext(f.ctx)
			if err == nil {
				f.t.Errorf("%s: a handshake with another name = nil, want an error", f.broker.name)
			}
			f.expectServed(w)
			f.record("doubting", drainUntilClosed(distrusting, true), stateClosed)
		}},
		{name: "unfinished/who speaks TLS to a plaintext listener is ended, and its slot is free", run: func(f *limitFixture) {
			f.setConfigs("listener.name.ext.max.connections=1")
			wrongProtocol := f.connect("lost", "EXT", "")
			w := f.connect("w", "EXT", "")
			_, _ = wrongProtocol.tcp.Write(clientHello(f))
			f.expectServed(w)
			f.record("lost", drainUntilClosed(wrongProtocol, true), stateClosed)
		}},
		{name: "unfinished/who does not authenticate holds a slot, and a failure frees it", run: func(f *limitFixture) {
			f.setConfigs("listener.name.sasl_plaintext.max.connections=2")
			// this client sends only ApiVersions, and never logs in
			admitted := f.connectServed("a", "SASL_PLAINTEXT", "", 1)
			failing := f.connect("failing", "SASL_PLAINTEXT", "")
			w := f.connect("w", "SASL_PLAINTEXT", "")
			f.expectWaiting(w)
			c := &conn{Conn: failing.tcp, broker: f.broker}
			if err := c.login(f.ctx, dialOptions{user: "alice", password: "wrong"}); err == nil {
				f.t.Errorf("%s: a wrong password is taken", f.broker.name)
			}
			f.expectServed(w)
			f.expectClosed(stateEOF, failing)
			f.expectOpen(admitted...)
		}},
		{name: "unfinished/a request before its authentication frees a slot", run: func(f *limitFixture) {
			f.setConfigs("listener.name.sasl_plaintext.max.connections=1")
			early := f.connect("early", "SASL_PLAINTEXT", "")
			w := f.connect("w", "SASL_PLAINTEXT", "")
			c := &conn{Conn: early.tcp, broker: f.broker}
			c.send(kmsg.NewPtrMetadataRequest())
			f.expectServed(w)
			f.expectClosed(stateEOF, early)
		}},
		{name: "unfinished/a frame that is too large or malformed frees a slot", run: func(f *limitFixture) {
			f.setConfigs("listener.name.ext.max.connections=1")
			large := f.connect("large", "EXT", "")
			w := f.connect("w", "EXT", "")
			_, _ = large.tcp.Write([]byte{0x7f, 0xff, 0xff, 0xff})
			f.expectServed(w)
			f.expectClosed(stateClosed, large)
			v := f.connect("v", "EXT", "")
			_, _ = w.tcp.Write([]byte{0, 0, 0, 10, 0x7f, 0xff, 0, 0, 0, 0, 0, 1, 0xff, 0xff})
			f.expectServed(v)
			f.expectClosed(stateClosed, w)
		}},
		{name: "unfinished/a client of TLS that is one too many is told the end of TLS, and those without a handshake go too", run: func(f *limitFixture) {
			admitted := f.connectServed("a", "SSL", "", 6)
			for _, i := range []int{5, 3, 1, 0, 2, 4} {
				f.expectServed(admitted[i])
			}
			silent := f.connect("silent", "SSL", "")
			f.awaitAccepted()
			for _, client := range admitted[:1] {
				f.expectServed(client)
			}
			f.setConfigs("listener.name.plaintext.max.connections=1000", "max.connections=7")
			f.expectEvicted(1, "a5, "+stateEOF, append(admitted, silent)...)
			for _, client := range admitted[:5] {
				f.expectServed(client)
			}
			f.setConfigs("max.connections=6")
			f.expectEvicted(1, "silent, "+stateEOF, append(admitted[:5:5], silent)...)
		}},
		{name: "unfinished/who waits for a slot of TLS and has sent its first message is served when it has one", run: func(f *limitFixture) {
			f.setConfigs("listener.name.ssl.max.connections=1")
			first := f.connectServed("a", "SSL", "", 1)
			w := f.connect("w", "SSL", "")
			f.expectWaiting(w)
			first[0].close()
			f.expectServed(w)
		}},
		{name: "unfinished/the broker's limit counts TLS from its connection on, and one without a handshake is in the way of all", run: func(f *limitFixture) {
			f.setConfigs("listener.name.plaintext.max.connections=1000", "max.connections=9")
			admitted := f.connectServed("a", "EXT", "", 5)
			silent := []*limitClient{f.connect("silent", "SSL", ""), f.connect("silent too", "SASL_SSL", ""), f.connect("silent as well", "SASL_PLAINTEXT", "")}
			f.awaitAccepted()
			f.waitQuietPeriod()
			w := f.connect("w", "TWO", "")
			f.expectWaiting(w)
			silent[0].close()
			f.expectServed(w)
			f.expectServed(admitted...)
			f.expectOpen(silent[1:]...)
		}},
	}
}

// drainUntilClosed discards the data that a client receives, and returns how its connection ends. If mergeEOFAndRST is
// set, it returns stateClosed for both EOF and reset.
func drainUntilClosed(client *limitClient, mergeEOFAndRST bool) string {
	_ = client.tcp.SetReadDeadline(time.Now().Add(eventTimeout))
	for b := make([]byte, 4096); ; {
		if _, err := client.tcp.Read(b); err != nil {
			client.endState = stateFromError(err)
			if mergeEOFAndRST && (client.endState == stateEOF || client.endState == stateReset) {
				client.endState = stateClosed
			}
			return orTimeout(client.endState)
		}
	}
}

// clientHello returns a TLS ClientHello as it appears on the wire.
func clientHello(f *limitFixture) []byte {
	recorder := &recordingConn{}
	_ = tls.Client(recorder, &tls.Config{ServerName: "localhost", MinVersion: tls.VersionTLS12}).HandshakeContext(f.ctx)
	return recorder.written
}
