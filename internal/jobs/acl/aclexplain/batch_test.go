package aclexplain

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
)

func shopExplainer(t *testing.T) *Explainer {
	t.Helper()
	const acls = "Principal,Host,ResourceType,ResourceName,PatternType,Operation,Permission\n" +
		"User:ann,*,Group,my shop,Literal,Read,Allow\nUser:ann,10.1.0.5,Group,my shop,Literal,Read,Deny\n"
	setup, err := aclsource.Load(t.Context(), aclsource.Options{Files: []string{"-"}, Format: "table", Stdin: strings.NewReader(acls)})
	if err != nil {
		t.Fatal(err)
	}
	return New(setup)
}

const batch = "principal,host,operation,resourceType,resourceName\nUser:ann,10.1.0.4,Read,Group,my shop\nUser:ann,10.1.0.5,Read,Group,my shop\n"

func TestBatchGivesTheSameResultsInEveryFileFormat(t *testing.T) {
	t.Parallel()
	e := shopExplainer(t)
	for how, text := range map[string]string{
		"clean":  batch,
		"spaces": strings.ReplaceAll(batch, ",", " , "),
		"UTF-16": "\xff\xfe" + strings.Join(strings.Split(strings.ReplaceAll(batch, ",", "\t"), ""), "\x00") + "\x00",
		"a sheet": "\ufeffRequests;;\r\n;;;;;\r\nNote;Resource Name;PRINCIPAL;Host;Operation;resource_type\r\n" +
			"office;my shop;User:ann;10.1.0.4;read;GROUP\r\n;;;;;\r\nkiosk;my shop ;User:ann;10.1.0.5;read;GROUP\r\n",
		"aligned": "PRINCIPAL  HOST      OPERATION  RESOURCE-TYPE  RESOURCE-NAME\n" +
			"User:ann   10.1.0.4  READ       GROUP          my shop\nUser:ann   10.1.0.5  READ       GROUP          my shop\n",
	} {
		queries, err := e.ReadBatch(strings.NewReader(text), "f", "")
		if err != nil || len(queries) != 2 || !e.Decide(queries[0]).Allowed || e.Decide(queries[1]).Allowed {
			t.Errorf("%s: ReadBatch = %+v, %v, want an allowed and a denied request", how, queries, err)
		}
	}
}

func TestABatchThatWouldLoseARequestIsRefused(t *testing.T) {
	t.Parallel()
	e := shopExplainer(t)
	for text, want := range map[string]string{
		"User:ann,10.1.0.6,Read,Group,g\n" + batch:  "f:1: a row is above the header",
		batch + "User:ann,10.1.0.6,Read,Group\n":    "f:4: has 4 fields",
		batch + "User:ann,10.1.0.6,Read,Group,\n":   "f:4: the resourceName is empty",
		strings.Replace(batch, "host", "client", 1): "f:1: missing column host",
		"": "f:1: has no header",
	} {
		if _, err := e.ReadBatch(strings.NewReader(text), "f", ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ReadBatch(%q) = %v, want %q", text, err, want)
		}
	}
}
