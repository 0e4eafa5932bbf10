package fidelity

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// hostsFile has one line for each host in the table of KIP-1276 and for variations of those hosts. A line has the host
// as a JSON string and Kafka's recorded response.
const hostsFile = "../../broker/testdata/acl-hosts.txt"

// generatedHostCount is the number of random hosts to compare.
const generatedHostCount = 2000

// hasArabicDigit reports whether host contains an Arabic-Indic digit. Java accepts such digits and brokerlab does not.
func hasArabicDigit(host string) bool {
	return strings.ContainsFunc(host, func(r rune) bool { return r >= '٠' && r <= '٩' })
}

// readTableHosts returns the hosts in hostsFile.
func readTableHosts(t *testing.T) []string {
	t.Helper()
	f, err := os.Open(hostsFile)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var hosts []string
	for scanner := bufio.NewScanner(f); scanner.Scan(); {
		quoted, _, ok := strings.Cut(scanner.Text(), " => ")
		if !ok {
			continue
		}
		var host string
		if err := json.Unmarshal([]byte(quoted), &host); err != nil {
			t.Fatal(quoted, err)
		}
		hosts = append(hosts, host)
	}
	return hosts
}

// generateHosts returns count distinct ACL hosts: valid ones, invalid ones and near misses. The seed is fixed, so every
// run gets the same hosts.
func generateHosts(count int) []string {
	r := rand.New(rand.NewPCG(1276, 44))
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	octet := func() string {
		switch r.IntN(12) {
		case 0:
			return pick("256", "300", "999", "1000", "-1", "+1", "", "0x1", "a", "*", "1 ")
		case 1:
			return fmt.Sprintf("%03d", r.IntN(256))
		case 2:
			return pick("0", "255", "00", "000", "127", "128")
		default:
			return strconv.Itoa(r.IntN(256))
		}
	}
	ipv4 := func() string {
		groups := make([]string, 4)
		if r.IntN(15) == 0 {
			groups = make([]string, 1+r.IntN(6))
		}
		for i := range groups {
			groups[i] = octet()
		}
		return strings.Join(groups, pick(".", ".", ".", ".", ".", ".", ".", ".", ".", ".", "..", ",", "。", " ."))
	}
	group := func() string {
		switch r.IntN(14) {
		case 0:
			return pick("fffff", "10000", "g", "", "-1", "+1", "0x1", "00000", "0000ffff", "12345", " 1")
		case 1:
			return strings.ToUpper(fmt.Sprintf("%x", r.IntN(65536)))
		case 2:
			return fmt.Sprintf("%04x", r.IntN(65536))
		case 3:
			return pick("0", "ffff", "fe80", "2001", "db8")
		default:
			return fmt.Sprintf("%x", r.IntN(65536))
		}
	}
	ipv6 := func() string {
		n := 8
		if r.IntN(3) > 0 {
			n = 1 + r.IntN(9)
		}
		groups := make([]string, n)
		for i := range groups {
			groups[i] = group()
		}
		text := strings.Join(groups, ":")
		if n != 8 || r.IntN(20) == 0 {
			at := r.IntN(n + 1)
			text = strings.Join(groups[:at], ":") + "::" + strings.Join(groups[at:], ":")
		}
		switch r.IntN(12) {
		case 0:
			text = strings.TrimSuffix(text, ":") + ":" + ipv4()
		case 1:
			text = pick("::ffff:", "::FFFF:", "0:0:0:0:0:ffff:", "::ffff:0:", "::", "64:ff9b::", "::fffe:") + ipv4()
		case 2:
			text = pick("::ffff:", "0::ffff:", "0:0:0:0:0:ffff:") + group() + ":" + group()
		}
		switch r.IntN(12) {
		case 0:
			text += pick("%0", "%1", "%9", "%99999", "%2147483647", "%2147483648", "%-1", "%", "%1%2", "%+1", "%nosuch0", "%01", "%1 ", "%00000000000000001")
		case 1:
			text = pick("[", "[[", "") + text + pick("]", "]]", "")
		}
		return text
	}
	prefixLength := func(maxBits int) string {
		switch r.IntN(10) {
		case 0:
			return pick("33", "129", "-1", "+8", "-0", "", "00", "008", "08", "1e1", "0x8", "8a", "abc", "2147483647", "2147483648", "-2147483648",
				"99999999999999999999", " 8", "8 ", "8/8", "/8", "255.0.0.0", "ffff::", "*", "8.0", "8\t", "8\n", "1_0")
		case 1:
			return fmt.Sprintf("%0*d", 1+r.IntN(6), r.IntN(maxBits+4))
		default:
			return strconv.Itoa(r.IntN(maxBits + 1))
		}
	}
	addNoise := func(host string) string {
		if host == "" || r.IntN(9) > 0 {
			return host
		}
		at := r.IntN(len(host) + 1)
		for at < len(host) && host[at]&0xc0 == 0x80 { // do not split a UTF-8 sequence
			at++
		}
		extra := pick(" ", "/", ":", ".", "%", "[", "]", "0", "f", "x", "\t", "\n", "\u00a0", "-", "+", "*", "é", "\x00")
		switch r.IntN(3) {
		case 0:
			return host[:at] + extra + host[at:]
		case 1:
			return extra + host
		default:
			return host + extra
		}
	}
	seen := map[string]bool{}
	var hosts []string
	for len(hosts) < count {
		var host string
		switch r.IntN(20) {
		case 0:
			host = ipv4()
		case 1:
			host = ipv6()
		case 2:
			host = pick("*", "**", "localhost", "example.com", "a.b", "User:a", "10.0.0.*", "10.0.0.1-9", "host-"+strconv.Itoa(r.IntN(1000)),
				strings.Repeat("x", 1+r.IntN(300)), strings.Repeat("é", 1+r.IntN(40)))
		case 3:
			host = pick("a", "bad", "10", "10.0", "*", "", "1a", "0x0a.0.0.1") + "/" + prefixLength(32)
		case 4, 5, 6, 7, 8, 9, 10, 11:
			host = ipv4() + "/" + prefixLength(32)
		default:
			host = ipv6() + "/" + prefixLength(128)
		}
		host = addNoise(host)
		if !seen[host] && !hasArabicDigit(host) {
			seen[host] = true
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// hostOutcome records how a broker handled an ACL with one host. Code and Text are the CreateAcls result. Listed counts
// the ACL's appearances in the principal's ACL list. Found is the result of DescribeAcls with the host as its filter,
// for the hosts that are looked up. Removed is the result of DeleteAcls with that filter.
type hostOutcome struct {
	Code    int16
	Text    string
	Listed  int
	Found   string
	Removed string
}

// tryHosts creates an ACL for each host, lists the ACLs, looks up every eighth by its host, and deletes each by its
// host. It returns the outcomes by host. The hosts are spread over CreateAcls versions 1 to 3.
func tryHosts(t *testing.T, p *brokerProcess, hosts []string, principal string) map[string]hostOutcome {
	t.Helper()
	byHost := map[string]hostOutcome{}
	version := int16(0)
	hostsPerVersion := (len(hosts) + 2) / 3 // a third, rounded up
	for chunk := range slices.Chunk(hosts, hostsPerVersion) {
		version++
		var acls []aclCreation
		for _, host := range chunk {
			acl := parseACL(t, "allow READ Topic hosts", principal)
			acl.Host = host
			acls = append(acls, acl)
		}
		for i, result := range p.createACLs(t, version, acls...) {
			byHost[chunk[i]] = hostOutcome{Code: result.ErrorCode, Text: stringOrNull(result.ErrorMessage)}
		}
	}
	p.awaitACLChanges(t)
	req := describeAllACLsRequest()
	req.Principal = &principal
	for _, resource := range p.requestAsRoot(t, req).(*kmsg.DescribeACLsResponse).Resources {
		for _, a := range resource.ACLs {
			outcome := byHost[a.Host]
			outcome.Listed++
			byHost[a.Host] = outcome
		}
	}
	for i, host := range hosts {
		if i%8 > 0 {
			continue
		}
		outcome := byHost[host]
		outcome.Found = strings.Join(p.describeACLs(t, func(req *kmsg.DescribeACLsRequest) {
			req.Version, req.Host, req.Principal = int16(1+i%3), &host, &principal
		}), "; ")
		byHost[host] = outcome
	}
	const filtersPerRequest = 700
	for chunk := range slices.Chunk(hosts, filtersPerRequest) {
		remove := kmsg.NewPtrDeleteACLsRequest()
		remove.Version = 3
		for _, host := range chunk {
			filter := matchAllFilter()
			filter.Host, filter.Principal = &host, &principal
			remove.Filters = append(remove.Filters, filter)
		}
		for i, result := range p.requestAsRoot(t, remove).(*kmsg.DeleteACLsResponse).Results {
			outcome := byHost[chunk[i]]
			outcome.Removed = fmt.Sprintf("%d %s", result.ErrorCode, stringOrNull(result.ErrorMessage))
			for _, match := range result.MatchingACLs {
				outcome.Removed += fmt.Sprintf(" %d %s %s %s", match.ErrorCode, stringOrNull(match.ErrorMessage), match.Principal, match.Host)
			}
			byHost[chunk[i]] = outcome
		}
	}
	return byHost
}

// Below metadata.version 4.4-IV1, every host that contains a slash is rejected. After an upgrade, the cluster accepts
// CIDR ranges immediately.
func TestCIDRRangesNeedTheSameMetadataVersionAsInKafka(t *testing.T) {
	kit.Long(t, "it starts an Apache Kafka of its own")
	b := newPair(t, "metadata.version=4.3-IV0")
	hosts := append(readTableHosts(t), generateHosts(100)...)
	hosts = slices.DeleteFunc(hosts, hasArabicDigit)
	for _, level := range []int16{30, 31, 32} {
		b.compare(t, fmt.Sprintf("acl/hosts/level-%d", level), func(t *testing.T, p *brokerProcess) any {
			req := kmsg.NewPtrUpdateFeaturesRequest()
			update := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
			update.Feature = "metadata.version"
			update.MaxVersionLevel = level
			update.UpgradeType = upgrade
			req.Version = 1
			req.TimeoutMillis = 60_000
			req.FeatureUpdates = append(req.FeatureUpdates, update)
			if resp := p.requestAsRoot(t, req).(*kmsg.UpdateFeaturesResponse); resp.ErrorCode != 0 {
				t.Fatalf("%s: to level %d: error %d %s", p.name, level, resp.ErrorCode, stringOrNull(resp.ErrorMessage))
			}
			return tryHosts(t, p, hosts, fmt.Sprintf("User:level-%d", level))
		})
	}
}

func TestACLHostsAreValidatedLikeKafka(t *testing.T) {
	b := aclPair(t)
	table := readTableHosts(t)
	foreign := slices.DeleteFunc(slices.Clone(table), func(host string) bool { return !hasArabicDigit(host) })
	table = slices.DeleteFunc(table, hasArabicDigit)
	b.compare(t, "acl/hosts/table", func(t *testing.T, p *brokerProcess) any { return tryHosts(t, p, table, "User:table") })
	b.compare(t, "acl/hosts/other-digits", func(t *testing.T, p *brokerProcess) any { return tryHosts(t, p, foreign, "User:digits") })
	b.compare(t, "acl/hosts/generated", func(t *testing.T, p *brokerProcess) any {
		return tryHosts(t, p, generateHosts(generatedHostCount), "User:generated")
	})
}
