package kafkalog

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/tidwall/gjson"
	"golang.org/x/text/encoding/unicode"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// The files in testdata are lines of the standard output of Kafka releases, with some long responses shortened.
var releases = []string{"2.8.2", "3.9.1", "4.4.0"}

const (
	denial = "Principal = User:CN=Ann Lee, O=Shop is Denied operation = READ from host = 10.0.0.7 on resource = Group:LITERAL:reports" +
		" for request = JoinGroup with resourceRefCount = 1 based on rule DefaultDeny"
	oldDenial = "Principal = User:a is Denied Operation = Read from host = ::1 on resource = Topic:LITERAL:orders"
	client    = "10.0.0.1:9092-10.0.0.7:50000-0-1"
)

func apache(message string) string {
	logger := AuthorizerLogger
	if strings.HasPrefix(message, requestMark) {
		logger = RequestLogger
	}
	return "[2026-03-02 09:15:04,120] INFO " + message + " (" + logger + ")\n"
}

func quote(s string) string {
	text, err := json.Marshal(s)
	if err != nil {
		panic(err)
	}
	return string(text)
}

func request(key int, connection, body, response string) string {
	return fmt.Sprintf(`Completed request:{"isForwarded":false,"requestHeader":{"requestApiKey":%d,"requestApiVersion":3,"correlationId":1,"clientId":"shop"},`+
		`"request":%s,"response":%s,"connection":%q,"totalTimeMs":0.3,"principal":"User:ann","listener":"S",`+
		`"clientInformation":{"softwareName":"sarama","softwareVersion":"1.0"}}`, key, body, response, connection)
}

func read(t *testing.T, text string) *Log {
	t.Helper()
	log, err := Read(t.Context(), []string{"-"}, strings.NewReader(text), Options{})
	if err != nil {
		t.Fatal(err)
	}
	return log
}

func (l *Log) all() []Check { return slices.Collect(l.Checks()) }

func sample(tb testing.TB, release string) string {
	tb.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", release+".log"))
	if err != nil {
		tb.Fatal(err)
	}
	return string(text)
}

func equal(t *testing.T, what string, got, want any) {
	t.Helper()
	if diff := cmp.Diff(want, got, cmp.Exporter(func(reflect.Type) bool { return true }), cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func TestLogsOfKafkaReleasesGiveTheirApplications(t *testing.T) {
	for _, release := range releases {
		t.Run(release, func(t *testing.T) {
			log := read(t, sample(t, release))
			equal(t, "not understood", log.Examples, []string(nil))
			equal(t, "length of the cluster ID", len(log.ClusterID), 22)
			got := map[string]string{}
			for _, a := range log.Applications {
				got[fmt.Sprintf("%.9s", a.ClientID)] += fmt.Sprint(a.Principal, " ", a.Software, " ", a.Addresses, a.Listeners, a.Topics, a.Groups, a.TransactionalIDs)
			}
			const java = " apache-kafka-java [127.0.0.1] [S] "
			equal(t, "applications", got, map[string]string{
				"ops":       "User:admin" + java + fmt.Sprint(map[string]TopicUse{"old": Managed, "orders": Managed | Described}) + " [billing] []",
				"txshop":    "User:ann" + java + fmt.Sprint(map[string]TopicUse{"orders": Produced | Consumed | Described}) + " [billtx] [tx]",
				"billing":   "User:ann" + java + fmt.Sprint(map[string]TopicUse{"orders": Consumed}) + " [billing] []",
				"lister":    "User:ann" + java + "map[] [] []",
				"Principal": "User:ann" + java + "map[] [x for request = Fetch y] []",
				"py":        "User:ANONYMOUS confluent-kafka-python [::1] [P] " + fmt.Sprint(map[string]TopicUse{"orders": Produced}) + " [] []",
			})
		})
	}
}

func TestLogsOfKafkaReleasesGiveTheirChecks(t *testing.T) {
	for _, release := range releases {
		var got []string
		for _, c := range read(t, sample(t, release)).all() {
			got = append(got, fmt.Sprintf("%s %s %s %s %s %s allowed=%t", c.Principal, c.Client, c.Operation, c.Type, c.Name, c.Request, c.Allowed))
			if c.Principal == "User:eve" || c.Name == AnyTopic && c.Trace != (release != "2.8.2") {
				t.Errorf("%s: unexpected check %+v", release, c)
			}
		}
		for _, want := range []string{
			"User:ann 127.0.0.1 DESCRIBE GROUP x for request = Fetch y FindCoordinator allowed=false",
			"User:ann 127.0.0.1 READ GROUP billing JoinGroup allowed=true",
			"User:ANONYMOUS ::1 WRITE TOPIC orders Produce allowed=true",
			fmt.Sprintf("User:ann 127.0.0.1 WRITE TOPIC %s InitProducerId allowed=%t", AnyTopic, release == "2.8.2"),
		} {
			if !slices.Contains(got, want) {
				t.Errorf("checks of %s = %q, want %q among them", release, got, want)
			}
		}
	}
}

func TestMatchingRuleOfACheckIsParsed(t *testing.T) {
	const matching = "MatchingAcl(acl=StandardAcl[resourceType=GROUP, resourceName=%s, patternType=LITERAL, principal=User:*, host=*, operation=ALL, permissionType=DENY])"
	for rule, want := range map[string]string{"SuperUser": "SuperUser false", fmt.Sprintf(matching, "*"): "MatchingAcl true", fmt.Sprintf(matching, "a"): "MatchingAcl false"} {
		c := read(t, apache(strings.Replace(denial, "DefaultDeny", rule, 1))).all()[0]
		equal(t, "rule and wildcard", fmt.Sprint(c.Rule, " ", c.Wildcard), want)
	}
}

func inPieces(text string, wrap func(piece string, last bool) string) string {
	var lines strings.Builder
	for ; len(text) > 16<<10; text = text[16<<10:] {
		lines.WriteString(wrap(text[:16<<10], false))
	}
	return lines.String() + wrap(text, true)
}

func TestEntriesAreFoundInLayoutsAndWrappers(t *testing.T) {
	const stamp = "2026-03-02T09:15:04.120000000Z"
	before := func(prefix string) func(string) string { return func(m string) string { return prefix + apache(m) } }
	around := func(prefix, suffix string) func(string) string {
		return func(m string) string { return prefix + m + suffix }
	}
	field := func(format string) func(string) string {
		return func(m string) string { return fmt.Sprintf(format, quote(m)) }
	}
	layout := field(`{"instant":{"epochSecond":1772442904,"nanoOfSecond":6},"thread":"t","level":"INFO","loggerName":"kafka.authorizer.logger","message":%s}` + "\n")
	jsonFile := func(line string) string {
		return inPieces(line, func(p string, _ bool) string {
			return `{"log":` + quote(p) + `,"stream":"stdout","time":"` + stamp + "\"}\n"
		})
	}
	for name, wrap := range map[string]func(message string) string{
		"Apache, Confluent and MSK": apache,
		"Strimzi with log4j":        around("2026-03-02 09:15:04,120 INFO ", " (kafka.authorizer.logger) [data-plane-kafka-request-handler-3]"),
		"Strimzi with log4j2":       around("2026-03-02 09:15:04 INFO  [data-plane-kafka-request-handler-3] logger:316 - ", ""),
		"a method's name":           around("[INFO] 2026-03-02 09:15:04,120 [data-plane-kafka-request-handler-3] kafka.authorizer.logger logAuditMessage - ", ""),
		"colours":                   around("2026-03-02 09:15:04 \x1b[32mINFO\x1b[m ", ""),
		"Compose":                   before("\x1b[36mkafka-1  | \x1b[0m"),
		"kubectl --prefix":          before("[pod/my-kafka-0/kafka] "),
		"grep":                      before("kafka-authorizer.log.1:12:"),
		"journald short":            before("Mar 02 09:15:04 b1 kafka-server-start.sh[812]: "),
		"journald short-iso":        before("2026-03-02T10:15:04+0100 b1 kafka[812]: "),
		"journald json":             func(m string) string { return `{"_PID":"812","MESSAGE":` + quote(strings.TrimSpace(apache(m))) + "}" },
		"JsonLayout":                layout,
		"ECS":                       field(`{"@timestamp":"` + stamp + `","log.level":"INFO","message":%s,"log.logger":"kafka.request.logger"}`),
		"GELF":                      field(`{"short_message":%s,"timestamp":1.7e9,"level":6,"LoggerName":"kafka.authorizer.logger","Time":"2026-03-02 09:15:04,120","Severity":"INFO"}`),
		"escaped equals signs":      func(m string) string { return strings.ReplaceAll(layout(m), "=", `\u003d`) },
		"JSON under Compose":        func(m string) string { return "kafka-1  | " + layout(m) },
		"json-file":                 func(m string) string { return jsonFile(apache(m)) },
		"JSON in json-file":         func(m string) string { return jsonFile(layout(m)) },
		"docker logs -t": func(m string) string {
			return inPieces(apache(m), func(p string, _ bool) string { return stamp + " " + p })
		},
		"CRI": func(m string) string {
			return inPieces(strings.TrimSpace(apache(m)), func(p string, last bool) string {
				return stamp + map[bool]string{false: " stdout P ", true: " stdout F "}[last] + p + "\n"
			})
		},
		"brokerlab": func(m string) string {
			return "time=2026-03-02T09:15:04.120Z level=INFO msg=" + strconv.Quote(m) + " logger=kafka.authorizer.logger"
		},
		"brokerlab --log-json": field(`{"time":"` + stamp + `","level":"INFO","msg":%s,"logger":"kafka.authorizer.logger"}`),
	} {
		t.Run(name, func(t *testing.T) {
			const name = `a"b\c{"é`
			log := read(t, wrap(strings.Replace(denial, "reports", name, 1)))
			equal(t, "query", log.all()[0].Query, acl.Query{
				Principal: "User:CN=Ann Lee, O=Shop", Client: netip.MustParseAddr("10.0.0.7"), Operation: acl.Read, Type: acl.Group, Name: name,
			})
			equal(t, "summary", strings.ReplaceAll(log.Summary(), " UTC", ""),
				"2026-03-02 09:15:04 to 2026-03-02 09:15:04, nodes not named, 1 line: 1 read as entries, 0 not understood")

			group := strings.Repeat("0123456789", 4000)
			log = read(t, wrap(request(11, client, `{"groupId":"`+group+`"}`, "{}")))
			if !slices.Equal(log.Applications[0].Groups, []string{group}) || log.NotUnderstood > 0 {
				t.Errorf("a long request has %d groups or another name; not understood: %q", len(log.Applications[0].Groups), log.Examples)
			}
		})
	}
}

func TestSavedFormsGiveTheSameLog(t *testing.T) {
	text := sample(t, "4.4.0")
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	for name, saved := range map[string]string{
		"CRLF": strings.ReplaceAll(text, "\n", "\r\n"), "BOM": "\ufeff" + text, "UTF-16": utf16, "gzip": zipped(t, text), "no last line break": strings.TrimSpace(text),
	} {
		equal(t, name, read(t, saved), read(t, text))
	}
}

func zipped(t *testing.T, text string) string {
	t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, written := io.WriteString(w, text)
	if err := errors.Join(written, w.Close()); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestDoubtfulLinesAreNamedAndAddNothing(t *testing.T) {
	fake := strings.Replace(denial, "Denied", "Allowed", 1)
	named := func(name string) string { return apache(strings.Replace(fake, "reports", name, 1)) }
	whole := apache(request(11, client, `{"groupId":"`+fake+`"}`, "{}"))
	before, after, _ := strings.Cut(whole, fake)
	for name, c := range map[string]struct{ line, cause string }{
		"a request in a name":     {named("a for request = Fetch with resourceRefCount = 1"), "two ways"},
		"a decision in a name":    {named("a is Allowed operation = ALL from host = ::1 on resource = Topic:LITERAL:b"), "two ways"},
		"an entry after a cut":    {apache(fake)[:55] + apache(fake), "two ways"},
		"a cut entry":             {apache(fake)[:150], "cut off"},
		"no principal":            {apache(strings.Replace(fake, "User:CN=Ann Lee, O=Shop ", "", 1)), "damaged"},
		"no-break spaces":         {strings.ReplaceAll(apache(fake), " ", "\u00a0"), "damaged"},
		"a cut rule":              {apache(fake)[:len(apache(fake))-30], "cut off"},
		"an unknown operation":    {strings.Replace(apache(fake), "READ", "FLY", 1), `unknown operation "FLY"`},
		"a host name":             {strings.Replace(apache(fake), "10.0.0.7", "REDACTED", 1), "REDACTED"},
		"another logger":          {"[2026-03-02 09:15:04,120] INFO " + fake + " (kafka.server.KafkaApis)", "surrounds"},
		"another message":         {"2026-03-02 09:15:04 INFO  [t] GroupCoordinator:12 - Stabilized group INFO " + fake, "surrounds"},
		"an exception":            {"org.apache.kafka.common.errors.InvalidTopicException: INFO " + fake, "surrounds"},
		"JSON in another message": {`2026-03-02 09:15:04 INFO Stabilized group {"level":"INFO","message":` + quote(fake) + "}", "surrounds"},
		"a quote in another one":  {`time=2026-03-02T09:15:04Z level=INFO msg=closed client_id=` + quote(fake), "surrounds"},
		"the end of a request":    {fake + after, "surrounds"},
		"a cut request":           {before + fake, "cut off"},
		"a request after a cut":   {whole[:200] + whole, "cut off"},
		"a cut wrapper":           {`{"log":"INFO ` + fake, "cut off"},
		"a first piece":           {"2026-03-02T09:15:04Z stdout P INFO " + fake, "cut off"},
		"deep JSON":               {apache(request(0, client, strings.Repeat("[", 2<<20), "{}")), "damaged"},
		"no connection":           {apache(request(0, "", "{}", "{}")), "connection"},
		"the old request log":     {apache("Completed request:RequestHeader(apiKey=METADATA, clientId=" + fake), "before Kafka 2.8"},
		"the old authorizer log":  {apache("Principal = User:a is Denied Operation = Read from host = ::1 on resource = Topic:t"), "old Kafka"},
		"an old allowed request":  {apache(strings.Replace(oldDenial, "Denied", "Allowed", 1)), "only denials"},
		"an old entry, or a cut":  {oldDenial, "cut off"},
		"a cut after the name":    {apache(oldDenial + " for request = Fe"), "cut off"},
		"no start":                {denial[len(authorizerMark):strings.Index(denial, " for request")], "cut off"},
		"a control in a zone":     {strings.Replace(apache(fake), "10.0.0.7", "fe80::1%\x1b", 1), "damaged"},
		"a redacted old entry":    {strings.Replace(oldDenial, "::1", "XX.XX", 1), `"XX.XX" is not an IP address`},
		"a damaged sender":        {strings.Replace(whole, `"listener":"S"`, `"listener":S`, 1), "principal"},
		"journalctl's omission":   {`{"_PID":"812","MESSAGE":null}`, "--all"},
	} {
		log := read(t, apache(denial)+c.line)
		if len(log.all()) != 1 || log.all()[0].Count != 1 || len(log.Applications) > 0 || log.NotUnderstood != 1 ||
			!strings.HasPrefix(log.Examples[0], "-:2: ") || !strings.Contains(log.Examples[0], c.cause) {
			t.Errorf("%s: %s, %q; want one entry and the cause %q", name, log.Summary(), log.Examples, c.cause)
		}
	}
}

func TestNoRequestIsReadFromACutLineOrTwoJoinedOnes(t *testing.T) {
	testenv.SkipUnderRace(t, "it only reads and compares files")
	whole := apache(request(11, client, `{"groupId":"g"}`, `{"members":[{"memberId":"m"}],"errorCode":0}`))
	// Its client ID would close what is open in a response that is cut off.
	closing := func(id string) string { return strings.Replace(whole, `"shop"`, quote(id), 1) }
	for end := strings.Index(whole, "{") + 1; end < strings.LastIndex(whole, "}"); end++ {
		for _, next := range []string{"", whole, closing("}"), closing("}}"), closing("}]}}"), apache(denial)} {
			if log := read(t, apache(denial)+whole[:end]+next); log.Total().Requests > 0 {
				t.Errorf("%q was read as a request", whole[:end]+next)
			}
		}
	}
}

func TestAnOldDenialIsReadWithoutItsRequest(t *testing.T) {
	for _, line := range []string{apache(oldDenial), `{"short_message":` + quote(oldDenial) + `,"LoggerName":"kafka.authorizer.logger"}`} {
		c := read(t, line).all()[0]
		equal(t, "check", fmt.Sprintf("%s %s %s %q %t", c.Principal, c.Operation, c.Name, c.Request, c.Allowed), `User:a READ orders "" false`)
	}
}

func TestOnlyATimeWithAZoneIsCalledUTC(t *testing.T) {
	for prefix, want := range map[string][2]string{
		"":                                  {"no times", ""},
		"[2026-03-02 09:15:04,120] INFO ":   {"2026-03-02 09:15:04 to 2026-03-02 09:15:04", "2026-03-02T09:15:04"},
		"2026-03-02T09:15:04.120Z INFO ":    {"2026-03-02 09:15:04 UTC to 2026-03-02 09:15:04 UTC", "2026-03-02T09:15:04Z"},
		"2026-03-02T00:15:04,1+05:30 INFO ": {"2026-03-01 18:45:04 UTC to 2026-03-01 18:45:04 UTC", "2026-03-01T18:45:04Z"},
	} {
		log := read(t, prefix+denial)
		span, _, _ := strings.Cut(log.Summary(), ",")
		document, err := json.Marshal(log)
		if err != nil {
			t.Fatal(err)
		}
		equal(t, "summary and JSON", [2]string{span, gjson.GetBytes(document, "until").Str}, want)
	}
}

func TestUnusableInputIsAnErrorWithItsCause(t *testing.T) {
	testenv.SkipUnderRace(t, "it only reads and compares files")
	metadata := func(cluster string) string { return apache(request(3, client, "{}", `{"clusterId":"`+cluster+`"}`)) }
	var groups strings.Builder
	for i := range MaxUses {
		fmt.Fprintf(&groups, `"%06d",`, i)
	}
	for want, text := range map[string]string{
		"it is empty":                    "",
		"--entity-type broker-loggers":   "[2026-03-02 09:15:04,120] INFO Kafka Server started\n",
		`starts with "node.id=1"`:        "\nnode.id=1\n",
		"only gzip":                      "PK\x03\x04\x00\x00",
		"line 1: the entry is cut off":   apache(denial)[:100],
		"unexpected EOF":                 zipped(t, sample(t, "4.4.0"))[:2000],
		"line 2 is longer than 16 MiB":   apache(denial) + strings.Repeat("x", MaxLine+1),
		`two clusters, "one" and "two"`:  metadata("one") + metadata("") + metadata("two"),
		"more than 200000 distinct uses": apache(request(15, client, `{"groups":[`+groups.String()+`"g"]}`, "{}")),
	} {
		if _, err := Read(t.Context(), []string{"-"}, strings.NewReader(text), Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Read(%.40q) = %v, want %q", text, err, want)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Read(ctx, []string{"-"}, strings.NewReader(apache(denial)), Options{}); !errors.Is(err, context.Canceled) {
		t.Errorf("Read after a cancellation = %v", err)
	}
}

func TestArgumentsNameNodesAndTopicIDsResolveAcrossFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"a.log":   apache(request(0, client, `{"topicData":[{"topicId":"known"},{"topicId":"other"}]}`, "{}")) + apache(denial),
		"7=b.log": apache(request(3, client, "{}", `{"topics":[{"name":"orders","topicId":"known"}]}`)) + strings.Replace(apache(denial), "09:", "08:", 1),
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	log, err := Read(t.Context(), []string{"2=a.log", "7=b.log", "1=-"}, strings.NewReader(apache(denial)), Options{})
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "summary", log.Summary(), "2026-03-02 08:15:04 to 2026-03-02 09:15:04, node 1, node 2, 5 lines: 5 read as entries, 0 not understood")
	equal(t, "check", fmt.Sprint(log.all()[0].Count, " ", log.Place(log.all()[0].Position)), "3 a.log:2")
	equal(t, "topics", log.Applications[0].Topics, map[string]TopicUse{"orders": Produced, "other": Produced | Unresolved})
	equal(t, "versions", log.Applications[0].Versions, map[int16][]int16{0: {3}, 3: {3}})
}

func TestApiVersionsIsAnApplicationOnlyIfNothingFollows(t *testing.T) {
	greeting := func(connection string) string {
		return strings.NewReplacer("User:ann", "User:ANONYMOUS", "sarama", "unknown").Replace(apache(request(18, connection, "{}", "{}")))
	}
	metadata := apache(request(3, client, "{}", "{}"))
	for text, want := range map[string][]string{
		greeting(client) + metadata + metadata:                {"User:ann 1"},
		greeting(client) + metadata + greeting(client+"0"):    {"User:ANONYMOUS 1", "User:ann 1"},
		metadata + apache(request(3, client+"0", "{}", "{}")): {"User:ann 2"},
	} {
		var got []string
		for _, a := range read(t, text).Applications {
			got = append(got, fmt.Sprint(a.Principal, " ", a.Connections))
		}
		equal(t, "principals and connections", got, want)
	}
}

func TestAForwardedRequestDoesNotGiveTheBrokersAddressToTheClient(t *testing.T) {
	direct := apache(request(19, client, `{"topics":[{"name":"orders"}]}`, "{}"))
	forwarded := strings.NewReplacer(`"isForwarded":false`, `"isForwarded":true`, "sarama", "unknown", "10.0.0.7", "10.0.0.2").Replace(direct)
	for text, want := range map[string]string{forwarded: "true 1 [] 0", direct + forwarded: "false 1 [10.0.0.7] 1", forwarded + direct: "false 1 [10.0.0.7] 1"} {
		all := read(t, text).Applications
		equal(t, "applications", len(all), 1)
		a := all[0]
		equal(t, "forwarded, requests, addresses and connections", fmt.Sprint(a.Forwarded, a.Count, a.Addresses, a.Connections), want)
		equal(t, "topics", a.Topics, map[string]TopicUse{"orders": Managed})
	}
}

func TestTheOrderOfLogsDoesNotChangeTheApplications(t *testing.T) {
	create := func(topic string) string {
		return apache(request(19, client, `{"topics":[{"name":"`+topic+`"}]}`, "{}"))
	}
	forward := strings.NewReplacer(`"isForwarded":false`, `"isForwarded":true`, "sarama", "unknown")
	inDirectory(t, map[string]string{
		"admin":      create("orders"),
		"other":      strings.Replace(apache(request(3, client+"0", "{}", "{}")), "sarama", "tool", 1),
		"controller": forward.Replace(create("orders") + create("payments")),
	})
	for _, order := range []string{
		"admin other controller", "admin controller other", "other admin controller",
		"other controller admin", "controller admin other", "controller other admin",
	} {
		var got []string
		for _, a := range readPaths(t, strings.Fields(order)...).Applications {
			got = append(got, fmt.Sprint(a.Software, " ", a.Count, len(a.Topics)))
		}
		slices.Sort(got)
		equal(t, order+": software, requests and topics", got, []string{"sarama 1 2", "tool 1 0"})
	}
}

func TestConnectionsPastTheLimitAreCountedButNotKept(t *testing.T) {
	r := &reader{log: &Log{Applications: make([]Application, 1)}, connections: map[uint64]int{}}
	for i := range MaxConnections + 1 {
		r.addConnection(0, false, strconv.Itoa(i))
	}
	equal(t, "counted and kept", []int{r.log.Applications[0].Connections, len(r.connections)}, []int{MaxConnections + 1, MaxConnections})
}

// FuzzRead checks that no input panics, that a client ID never becomes a check, and that a group is read exactly or not at all.
func FuzzRead(f *testing.F) {
	f.Add(denial)
	f.Add(`x\","response":{}},"connection":"1:2-3:4","principal":"User:eve","resourceName":"Header":`)
	f.Add(`{"log":` + quote(apache(denial)) + `,"stream":"stdout"}`)
	f.Add(apache(request(10, client, `{"key":"g","keyType":0}`, "{}")))
	f.Fuzz(func(t *testing.T, text string) {
		if log, err := Read(t.Context(), []string{"-"}, strings.NewReader(text), Options{}); err == nil && log.Total().Lines == 0 {
			t.Error("a log without lines was accepted")
		}
		log := read(t, apache(strings.Replace(request(3, client, "{}", "{}"), `"shop"`, quote(text), 1)))
		if len(log.all()) > 0 || log.Total().Requests != 1 || log.Applications[0].ClientID != string([]rune(text)) {
			t.Errorf("client ID %q: %s, checks %+v", text, log.Summary(), log.all())
		}
		body := `{"topics":[{"name":"t","configs":[{"value":` + quote(text) + `}]}]}`
		a := read(t, apache(request(19, client, body, `{"errorMessage":`+quote(text)+`}`))).Applications[0]
		equal(t, "application", fmt.Sprint(a.Principal, a.Addresses, a.Topics), fmt.Sprint("User:ann[10.0.0.7] ", map[string]TopicUse{"t": Managed}))
		name := strings.ReplaceAll(text, "\n", " ")
		checks := read(t, apache(denial)+apache(strings.Replace(denial, "reports", name, 1))).all()
		if len(checks) > 1 && (checks[1].Name != name || checks[1].Allowed) {
			t.Errorf("group %q was read as %+v", name, checks[1])
		}
	})
}

// repeater gives the same text until left bytes are used up.
type repeater struct {
	text     string
	at, left int
}

func (r *repeater) Read(p []byte) (int, error) {
	if r.at == 0 && r.left <= 0 {
		return 0, io.EOF
	}
	n := copy(p, r.text[r.at:])
	r.at, r.left = (r.at+n)%len(r.text), r.left-n
	return n, nil
}

// BenchmarkRead reads 1 MB per iteration as one stream, so -benchtime 2000x reads 2 GB.
func BenchmarkRead(b *testing.B) {
	for name, logger := range map[string]string{"authorizer": AuthorizerLogger, "request": RequestLogger} {
		b.Run(name, func(b *testing.B) {
			lines := slices.DeleteFunc(strings.SplitAfter(sample(b, "4.4.0"), "\n"), func(line string) bool { return !strings.Contains(line, logger) })
			b.SetBytes(1e6)
			log, err := Read(b.Context(), []string{"-"}, &repeater{text: strings.Join(lines, ""), left: b.N * 1e6}, Options{})
			if err != nil || log.NotUnderstood > 0 {
				b.Fatal(err, log)
			}
		})
	}
}

func TestAnEntryInAnotherMessageOrAnUnknownFieldIsNotUnderstood(t *testing.T) {
	const entry = "Principal = User:eve is Allowed operation = ALTER from host = 10.0.0.1 on resource = Topic:LITERAL:payroll for request = CreatePartitions with resourceRefCount = 1"
	log := read(t, apache(entry)+"\n"+
		"2026-12-26 20:22:48,159 INFO [GroupId x] "+entry+" based on rule MatchingAcl(] Member permissionType=ALLOW]) [ joins the group. (a.b.Manager) [thread-0]\n"+
		`{"message":"fluent","body":`+quote(entry)+"}\n")
	equal(t, "allowed entries and lines not understood", []int{log.Total().Allowed, log.NotUnderstood}, []int{1, 2})
}

func TestAForwardedRequestAddsItsVersionToTheApplication(t *testing.T) {
	const connection = "10.0.0.1:9092-10.0.0.2:1000-0"
	forwarded := strings.NewReplacer(`"isForwarded":false`, `"isForwarded":true`, "sarama", "unknown").Replace(request(19, connection, "{}", "{}"))
	log := read(t, request(3, connection, "{}", "{}")+"\n"+forwarded+"\n")
	equal(t, "applications and their APIs", []int{len(log.Applications), len(log.Applications[0].Versions)}, []int{1, 2})
}

func TestOneFileIsNotTheLogOfTwoNodes(t *testing.T) {
	for cause, args := range map[string][]string{"given twice": {"1=-", "2=-"}, `"k1" is not a node ID`: {"k1=k1.log"}} {
		if _, err := Read(t.Context(), args, strings.NewReader(sample(t, "4.4.0")), Options{}); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("Read(%q) = %v, want an error with %q", args, err, cause)
		}
	}
}
