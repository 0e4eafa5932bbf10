package stage

import (
	"context"
	"encoding/binary"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/base/netns"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

func TestEvidenceDirNameIsSafeAndShort(t *testing.T) {
	for text, want := range map[string]string{
		"The list has 10,000 rows": "the-list-has-10-000-rows-spec-1-2",
		"../../etc/passwd":         "etc-passwd-spec-1-2",
		"":                         "-spec-1-2",
		"Größe <script>":           "gr-e-script-spec-1-2",
		"a promise that is far too long to be the name of a folder on anybody's disk": "a-promise-that-is-far-too-long-to-be-the-name-of-a-folder-on-spec-1-2",
	} {
		if got := evidenceDirName(text, "spec-1-2"); got != want {
			t.Errorf("evidenceDirName(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestCaptureRecordsPacketsAndLeavesNoFile(t *testing.T) {
	testenv.NeedRoot(t)
	testenv.NoLeakedDescriptors(t)
	g := NewWithT(t)
	ns, err := netns.Open("/proc/self/ns/net")
	g.Expect(err).NotTo(HaveOccurred())
	defer ns.Close()
	c, err := newCapture(ns)
	g.Expect(err).NotTo(HaveOccurred())
	name := c.file.Name()

	var config net.ListenConfig
	l, err := config.Listen(t.Context(), "tcp", "127.0.0.1:0")
	g.Expect(err).NotTo(HaveOccurred())
	defer l.Close()
	port := uint16(l.Addr().(*net.TCPAddr).Port)
	var dialer net.Dialer
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	conn, err := dialer.DialContext(ctx, "tcp", l.Addr().String())
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(conn.Close()).To(Succeed())

	text, err := c.stop()
	g.Expect(err).NotTo(HaveOccurred())
	_, err = os.Stat(name)
	g.Expect(err).To(MatchError(os.ErrNotExist))
	g.Expect(binary.LittleEndian.Uint32(text)).To(BeEquivalentTo(0xa1b23c4d))
	found := 0
	const fileHeaderSize, recordHeaderSize = 24, 16
	for records := text[fileHeaderSize:]; len(records) > 0; {
		capturedLen, originalLen := binary.LittleEndian.Uint32(records[8:]), binary.LittleEndian.Uint32(records[12:])
		g.Expect(capturedLen).To(And(BeNumerically("<=", snapLength), BeNumerically("<=", originalLen)))
		packet := records[recordHeaderSize : recordHeaderSize+capturedLen]
		records = records[recordHeaderSize+capturedLen:]
		const ethernet, ipv4, dstPortOffset = 14, 20, 2 // two header sizes and an offset, in bytes
		if len(packet) < ethernet+ipv4+dstPortOffset+2 {
			continue
		}
		isIPv4 := packet[12] == 8 && packet[13] == 0 // the EtherType is 0x0800
		isTCP := packet[ethernet+9] == 6             // the IP protocol number
		dstPort := binary.BigEndian.Uint16(packet[ethernet+ipv4+dstPortOffset:])
		if isIPv4 && isTCP && dstPort == port {
			found++
		}
	}
	g.Expect(found).To(BeNumerically(">=", 3), "SYN, ACK and FIN to port %d", port)
	again, err := c.stop()
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(again).To(HaveLen(len(text)))
}

func TestSavedPropertiesHaveNoSecrets(t *testing.T) {
	g := NewWithT(t)
	path := filepath.Join(t.TempDir(), propertiesFile)
	g.Expect(os.WriteFile(path, []byte(`# was hunter2
listener.name.sasl_ssl.plain.sasl.jaas.config=a.PlainLoginModule required \
  user_alice="hunter2";
listener.name.ssl.ssl.keystore.key : hunter2
ssl.key.password hunter2
engine.sasl.jaas.config=a.PlainLoginModule required user_bob="hunter2";
plugin.db.password=hunter2
plugin.url=https://me:hunter2@db
ssl.client.auth=required
`), 0o600)).To(Succeed())
	text, err := withoutSecrets(path)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(string(text)).NotTo(ContainSubstring("hunter2"))
	g.Expect(string(text)).To(And(ContainSubstring("ssl.key.password=[hidden]\n"), ContainSubstring("ssl.client.auth=required\n")))
}
