package network

import "errors"

// maxHelloSize bounds the size of a ClientHello, which is collected before the handshake starts. A typical one has a
// few hundred bytes, or two kilobytes with post-quantum keys. Record headers add to the collected bytes if a client
// splits it into many records.
const maxHelloSize = 32 << 10

// The TLS record and handshake constants with which the event loop recognizes a ClientHello.
const (
	recordHeaderSize   = 5
	recordAlert        = 21
	recordHandshake    = 22
	typeClientHello    = 1
	tlsMajorVersion    = 3 // the first version byte of SSL 3.0 and of every TLS version
	maxRecordPlaintext = 16384
	// maxRecordSize is the most ciphertext that a TLS 1.2 record may carry.
	maxRecordSize = maxRecordPlaintext + 2048
)

// helloState classifies the first bytes of a connection on a TLS listener.
type helloState uint8

const (
	helloIncomplete helloState = iota
	helloComplete
	helloPlaintext // does not start like a TLS handshake or alert record
	helloInvalid   // starts like a TLS handshake or alert record, but is not a valid ClientHello
)

// internalErrorAlert returns a TLS record with the fatal internal_error alert. Java's TLS implementation sends this
// alert when the first five bytes from a client are not a TLS record header.
func internalErrorAlert() []byte {
	return []byte{
		recordAlert,
		3, 3, // version: TLS 1.2
		0, 2, // length
		2,  // level: fatal
		80, // description: internal_error
	}
}

// looksLikeTLS reports whether b starts with a handshake record of SSL 3.0 to TLS 1.3. It needs the record type and
// both version bytes.
func looksLikeTLS(b []byte) bool {
	const tls13MinorVersion = 4
	return len(b) >= 3 && b[0] == recordHandshake && b[1] == tlsMajorVersion && b[2] <= tls13MinorVersion
}

var errInvalidHello = errors.New("the first TLS record is not a valid ClientHello")

// proxyVersion returns the version of the PROXY protocol header that b starts with, or 0. A prefix of the signature is
// enough, but for version 2 it must be longer than the two empty lines that begin it.
func proxyVersion(b []byte) int {
	startsWith := func(signature string, minBytes int) bool {
		n := min(len(b), len(signature))
		return n >= minBytes && string(b[:n]) == signature[:n]
	}
	switch {
	case startsWith("PROXY ", sizePrefixLen):
		return 1
	case startsWith("\r\n\r\n\x00\r\nQUIT\n", sizePrefixLen+1):
		return 2
	}
	return 0
}

// scanHello checks whether b holds a complete ClientHello, which may span several records. It does not allocate, and
// treats a message longer than maxHelloSize as invalid.
func scanHello(b []byte) helloState {
	if len(b) < recordHeaderSize {
		return helloIncomplete
	}
	if (b[0] != recordHandshake && b[0] != recordAlert) || b[1] != tlsMajorVersion {
		return helloPlaintext
	}
	var messageHeader [4]byte         // the handshake message's header: one byte for its type, and three for its length
	received := 0                     // bytes of the handshake message, without record headers
	messageSize := len(messageHeader) // grows by the body's length once the header is complete
	lengthKnown := false
	for len(b) >= recordHeaderSize {
		// A record header has one byte for the type, two for the version, and two for the size of the body.
		bodySize := int(b[3])<<8 | int(b[4])
		if b[0] != recordHandshake || b[1] != tlsMajorVersion || bodySize == 0 || bodySize > maxRecordPlaintext {
			return helloInvalid
		}
		body := b[recordHeaderSize:min(len(b), recordHeaderSize+bodySize)]
		if received < len(messageHeader) {
			copy(messageHeader[received:], body)
		}
		received += len(body)
		if received >= len(messageHeader) && !lengthKnown {
			lengthKnown = true
			messageSize += int(messageHeader[1])<<16 | int(messageHeader[2])<<8 | int(messageHeader[3])
		}
		if received > 0 && messageHeader[0] != typeClientHello || messageSize > maxHelloSize {
			return helloInvalid
		}
		if lengthKnown && received >= messageSize {
			return helloComplete
		}
		b = b[recordHeaderSize+len(body):]
	}
	return helloIncomplete
}
