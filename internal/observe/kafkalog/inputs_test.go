package kafkalog

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// allowedAt is an entry for Metadata at a time of day.
func allowedAt(clock, topic string) string {
	return "[2026-03-02 " + clock + ",120] DEBUG Principal = User:ann is Allowed operation = DESCRIBE from host = 10.0.0.7 on resource = Topic:LITERAL:" +
		topic + " for request = Metadata with resourceRefCount = 1 based on rule DefaultAllow (kafka.authorizer.logger)\n"
}

func inDirectory(t *testing.T, files map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func readPaths(t *testing.T, args ...string) *Log {
	t.Helper()
	log, err := Read(t.Context(), args, nil, Options{})
	if err != nil {
		t.Fatalf("Read(%q) = %v", args, err)
	}
	return log
}

func TestDirectoriesAndPatternsGiveTheLogsOfEachNode(t *testing.T) {
	encoder, _ := zstd.NewWriter(nil)
	inDirectory(t, map[string]string{
		"logs/b1/kafka-authorizer.log":                   "",
		"logs/b1/kafka-authorizer.log.2026-03-02-07":     apache(denial),
		"logs/b1/kafka-authorizer.log.2026-03-02-08.gz":  zipped(t, allowedAt("08:59:00", "t")),
		"logs/b1/kafka-authorizer.log.2026-03-02-09.zst": string(encoder.EncodeAll([]byte(allowedAt("09:01:00", "t")), nil)),
		"logs/b1/controller.log":                         "",
		"logs/b1/server.log":                             "\tat java.base/java.lang.Thread.run\n",
		"logs/b1/kafkaServer-gc.log.0":                   "[2026-03-02T09:00:00.000+0000][gc] Using G1\n",
		"logs/c9/kafka-authorizer.log":                   "",
		"logs/README":                                    "Logs of Monday\n",
		"logs/.DS_Store":                                 "\x00\x00",
		"flat/broker1.log.10":                            allowedAt("08:00:00", "t"),
		"flat/broker1.log.9":                             allowedAt("09:00:00", "t"),
		"flat/broker2.log":                               apache(denial),
	})
	const b1, first = "logs/b1/kafka-authorizer.log DEBUG 1;", " logs/b1/kafka-authorizer.log.2026-03-02-07:1"
	for args, want := range map[string]string{
		"logs/b1":                               b1 + "[]" + first,
		"logs/b1/kafka-authorizer.log* logs/b1": b1 + "[]" + first,
		"logs":                                  b1 + "logs/c9/kafka-authorizer.log  0;[logs/README]" + first,
		"logs/b1/*auth* logs/b1/controller.log": b1 + "logs/b1/controller.log  0;[]" + first,
		"1=logs/b* 9=logs/c9":                   "node 1 DEBUG 1;node 9  0;[]" + first,
		"flat":                                  "flat/broker1.log DEBUG 2;flat/broker2.log INFO 0;[] flat/broker1.log.10:1",
	} {
		log, err := Read(t.Context(), strings.Fields(args), nil, Options{})
		if err != nil {
			t.Fatalf("Read(%s) = %v", args, err)
		}
		var got strings.Builder
		for _, s := range log.Sources {
			fmt.Fprintf(&got, "%s %s %d;", s.Name, s.Level, len(s.Periods))
		}
		equal(t, args, fmt.Sprint(got.String(), log.Skipped, " ", log.Place(log.all()[0].Position)), want)
	}
}

func TestNoLogInADirectoryIsSkippedSilently(t *testing.T) {
	inDirectory(t, map[string]string{
		"xz/a.log": apache(denial), "xz/a.log.1.xz": "\xfd7zXZ\x00",
		"cut/a.log": apache(denial), "cut/a.log.1.gz": zipped(t, sample(t, "4.4.0"))[:2000],
	})
	for args, want := range map[string]string{"xz": "only gzip", "cut": "unexpected EOF", "none*": "no file matches", "1=xz 2=xz/a.log": "given twice"} {
		if _, err := Read(t.Context(), strings.Fields(args), nil, Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Read(%s) = %v, want %q", args, err, want)
		}
	}
}

func TestLogIsDistinguishedFromAnACLFile(t *testing.T) {
	const started = "[2026-03-02 09:15:04,120] INFO Started\n"
	inDirectory(t, map[string]string{
		"a.log.1": "", "b.txt": apache(denial), "c.log.gz": zipped(t, started+apache(denial)), "server.log.2026-03-02-08": started,
		"acls.log": started + "Current ACLs for resource", "grant.sh": "# " + apache(denial), "empty.csv": "",
	})
	for name, want := range map[string]bool{
		"a.log.1": true, "b.txt": true, "c.log.gz": true, "server.log.2026-03-02-08": true, "acls.log": false, "grant.sh": false, "empty.csv": false, ".": false,
	} {
		equal(t, name, IsLog(name, []string{"a.log"}), want)
	}
}

func TestOnlyAllowedEntriesShowWhenANodeWasAtDebug(t *testing.T) {
	deniedAt := func(clock string) string { return strings.Replace(apache(denial), "09:15:04", clock, 1) }
	log := read(t, deniedAt("00:00:05")+allowedAt("14:00:00", "t")+allowedAt("09:15:00", "t")+allowedAt("09:25:00", "t")+deniedAt("23:59:00"))
	var got []string
	for _, p := range log.Sources[0].Periods {
		got = append(got, p.From[11:]+"-"+p.Until[11:])
	}
	equal(t, "periods", got, []string{"09:15:00-09:25:00", "14:00:00-14:00:00"})
}

func TestOnlyTheLevelMakesAnEntryATrace(t *testing.T) {
	for level, want := range map[string]bool{
		"TRACE": true, "\x1b[30mTRACE\x1b[m": true, "INFO TRACE": true,
		"DEBUG [TRACE_ID=7]": false, "[TRACE_ID=7] DEBUG": false, "[TRACE] DEBUG": false, "[TRACE_ID=7]": false,
	} {
		equal(t, level, read(t, strings.Replace(allowedAt("09:15:00", "t"), "DEBUG", level, 1)).all()[0].Trace, want)
	}
}

func TestANodeAboveDebugIsNotHiddenByOtherFiles(t *testing.T) {
	inDirectory(t, map[string]string{
		"requests/kafka-authorizer.log": "", "requests/kafka-request.log": apache(request(3, client, "{}", "{}")),
		"docker/1.txt": allowedAt("09:00:00", "t"), "docker/2.txt": "===> User\n[2026-03-02 09:15:04,120] INFO Started\n",
		"dated/kafka-20260302-1.log": allowedAt("09:00:00", "t"), "dated/kafka-20260302-2.log": apache(denial),
	})
	for _, directory := range []string{"requests", "docker", "dated"} {
		log, err := Read(t.Context(), []string{directory}, nil, Options{})
		if err != nil || !log.Sources[len(log.Sources)-1].LacksDecisions() {
			t.Errorf("Read(%s) = %+v, %v, want a node without decisions", directory, log, err)
		}
	}
}

func TestNoResultRefersToTheBufferOfALine(t *testing.T) {
	zoned := strings.ReplaceAll(allowedAt("09:15:04", "t")+apache(request(3, client, `{"topics":null}`, "{}")), "10.0.0.7", "fe80::7%eth0")
	for _, name := range append([]string{"logins-4.4.0"}, releases...) {
		copied := newReader()
		borrowed := newReader()
		for line := range strings.SplitSeq(sample(t, name)+zoned+sample(t, name)+zoned, "\n") {
			buffer := []byte(line)
			equal(t, "error", borrowed.readLine(unsafeString(buffer)), copied.readLine(line))
			clear(buffer)
		}
		equal(t, "the latest time", borrowed.written, copied.written)
		equal(t, name, borrowed.finish(), copied.finish())
	}
}

func TestFilesRotatedByDateAndIndexAreOneNode(t *testing.T) {
	for _, pattern := range []string{
		"kafka-authorizer-2026-12-28-%d.log.gz", "kafka-authorizer.2026-12-28-09.%d.log",
		"kafka-authorizer.log.20261228.%d", "kafka-authorizer.log.2026-12-28-%d.gz",
	} {
		t.Run(pattern, func(t *testing.T) {
			var want, got []string
			files := map[string]string{authorizerFile: allowedAt("09:00:00", "t")}
			for _, index := range []int{3, 10, 100} {
				name := fmt.Sprintf(pattern, index)
				files[name] = apache(denial)
				want = append(want, name)
			}
			inDirectory(t, files)
			log := readPaths(t, ".")
			for _, f := range log.Files {
				got = append(got, f.Name)
			}
			equal(t, "files, oldest first", got, append(want, authorizerFile))
			equal(t, "nodes and level", fmt.Sprint(len(log.Sources), " ", log.Sources[0].Level), "1 DEBUG")
		})
	}
}

func TestTheTitleOfANodeIsAFileThatExists(t *testing.T) {
	inDirectory(t, map[string]string{
		"a.log.1": apache(denial), "a.log.2": apache(denial), "b-2026-12-28-3.log": apache(denial),
		"c.log": apache(denial), "c.log.1": apache(denial),
	})
	var got []string
	for _, s := range readPaths(t, ".").Sources {
		got = append(got, strings.Fields(s.Title())[0])
	}
	equal(t, "files", got, []string{"a.log.2", "b-2026-12-28-3.log", "c.log"})
}
