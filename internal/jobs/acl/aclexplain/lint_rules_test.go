package aclexplain_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclexplain"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
)

const (
	authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
	everyone   = "allow.everyone.if.no.acl.found=true\n"
	writes     = "User:ann,Topic,LITERAL,t,Write,Allow,*"
)

// load reads properties, if there are any, and the rows of a CSV file.
func load(t *testing.T, properties string, rows ...string) *aclsource.Setup {
	t.Helper()
	const header = "KafkaPrincipal,ResourceType,PatternType,ResourceName,Operation,PermissionType,Host\n"
	o := aclsource.Options{Files: []string{"-"}, Stdin: strings.NewReader(header + strings.Join(rows, "\n"))}
	if properties != "" {
		o.Properties = filepath.Join(t.TempDir(), "server.properties")
		if err := os.WriteFile(o.Properties, []byte(properties), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s, err := aclsource.Load(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// places lists findings as "code file:line".
func places(r aclexplain.LintResult) string {
	var all []string
	for _, f := range r.Findings {
		all = append(all, fmt.Sprintf("%s %s:%d", f.Code, filepath.Base(f.File), f.Line))
	}
	return strings.Join(all, ", ")
}

// expect checks the places of the findings, and that their texts or the notes contain a phrase.
func expect(t *testing.T, want, phrase, properties string, rows ...string) {
	t.Helper()
	r := aclexplain.Lint(load(t, properties, rows...), false, nil)
	if got := places(r); got != want || !strings.Contains(fmt.Sprint(r), phrase) {
		t.Errorf("Lint(%q, %q) = %q, want %q with %q\n%+v", properties, rows, got, want, phrase, r)
	}
}

func onCluster(who, operation, permission, host string) string {
	return strings.Join([]string{who, "Cluster,LITERAL,kafka-cluster", operation, permission, host}, ",")
}

func TestAnOpenClusterIsFoundWhateverTheCause(t *testing.T) {
	const sasl = "listeners=SASL_SSL://h:1\nsasl.enabled.mechanisms=PLAIN\nsecurity.inter.broker.protocol=SASL_SSL\n"
	const closed, mixed = sasl + authorizer + "super.users=User:admin\n", sasl + authorizer + "listeners=SASL_SSL://h:1,PLAINTEXT://h:2\n"
	expect(t, "open-cluster server.properties:1", "is not set", sasl, writes)
	expect(t, "", "", closed, writes)
	expect(t, "open-cluster server.properties:6", "every client", closed+everyone, writes)
	expect(t, "", "", closed+everyone, onCluster("User:ops", "Describe", "Allow", "*"))
	expect(t, "open-cluster -:3, deletes-topics -:3", "every client", closed, writes, onCluster("User:*", "All", "Allow", "10.0.0.0/8"))
	expect(t, "deletes-topics -:2", "every client", closed, onCluster("User:*", "All", "Allow", "*"), onCluster("User:*", "Alter", "Deny", "*"))
	expect(t, "", "", closed, onCluster("User:*", "Describe", "Allow", "*"))
	expect(t, "open-cluster server.properties:6", "clients of PLAINTEXT", mixed+"super.users=User:ANONYMOUS", writes)
	expect(t, "open-cluster -:2", "clients of PLAINTEXT", mixed+"super.users=User:admin", onCluster("User:ANONYMOUS", "Alter", "Allow", "*"))
	expect(t, "", "", closed+"super.users=User:ANONYMOUS", writes)

	const internal = closed + "super.users=User:ANONYMOUS\nlistener.security.protocol.map=SASL_SSL:SASL_SSL,IN:PLAINTEXT\n"
	expect(t, "open-internal server.properties:6", "reach IN", internal+"controller.listener.names=IN", writes)
	expect(t, "open-internal server.properties:6", "reach IN", internal+"inter.broker.listener.name=IN\nlisteners=SASL_SSL://h:1,IN://localhost:2", writes)
	expect(t, "open-cluster server.properties:6", "clients of IN", internal+"inter.broker.listener.name=IN\nlisteners=SASL_SSL://h:1,IN://h:2", writes)
}

func TestWithoutSettingsAssumptionsAndSkippedChecksAreNamed(t *testing.T) {
	expect(t, "", "Not checked without the listeners", "", writes)
	expect(t, "", "Assumed: allow.everyone.if.no.acl.found=false", "", writes)
	expect(t, "open-cluster -:2, deletes-topics -:2", "assuming that a listener admits", "", onCluster("User:ANONYMOUS", "All", "Allow", "*"))
}

func TestNodesNeedClusterAction(t *testing.T) {
	const (
		node = authorizer + "inter.broker.listener.name=IN\ncontroller.listener.names=CO\nprocess.roles=broker,controller\n" +
			"listeners=IN://h:1,APPS://h:2,CO://h:3\nsasl.enabled.mechanisms=PLAIN\n"
		protocols = node + "listener.security.protocol.map=APPS:SASL_SSL,"
		plain     = protocols + "IN:PLAINTEXT,CO:PLAINTEXT\nsuper.users=User:admin\n"
		quorum    = "controller.quorum.voters=1@a:3,2@b:3,3@c:3\n"
		mutual    = protocols + "IN:SSL,CO:SSL\nssl.client.auth=required\n"
		login     = protocols + "IN:SASL_SSL,CO:SSL\nssl.client.auth=required\nsasl.mechanism.inter.broker.protocol=PLAIN\n" +
			`listener.name.in.plain.sasl.jaas.config=Module required username="kafka" password="p";` + "\n"
		brokers, controllers = "broker-lockout server.properties:2", "broker-lockout server.properties:3"
	)
	allowed := onCluster("User:ANONYMOUS", "ClusterAction", "Allow", "10.0.0.1")
	expect(t, brokers+", "+controllers, "(User:ANONYMOUS) lacks CLUSTER_ACTION", plain, writes)
	expect(t, controllers, "lacks CREATE", plain, allowed)
	expect(t, "", "", plain, allowed, onCluster("User:ANONYMOUS", "Create", "Allow", "10.0.0.1"))
	const creates = "User:ANONYMOUS,Topic,PREFIXED,__,Create,Allow,*"
	expect(t, "", "", plain, allowed, creates)
	expect(t, controllers, "cannot create __transaction_state", plain, allowed, creates, "User:*,Topic,LITERAL,__transaction_state,Create,Deny,*")
	expect(t, controllers, "not a super user", plain+quorum, allowed)
	expect(t, brokers+", "+controllers, "assuming that the controllers", plain+"process.roles=broker", writes)
	expect(t, brokers+", "+controllers, "whichever it is", mutual, writes)
	expect(t, "", "Not checked: the permissions of brokers on listener IN", mutual+"super.users=User:CN=kafka", writes)
	expect(t, brokers, "(User:kafka) lacks", login+"super.users=User:admin", writes)
	expect(t, "", "Not checked: the permissions of brokers on listener CO", login+"super.users=User:kafka", writes)
	expect(t, "", "Not checked without one of Kafka's own", plain+"authorizer.class.name=com.example.Own", writes)
}

func TestKerberosGivesOnlyShortNames(t *testing.T) {
	const kerberos = authorizer + "listeners=SASL_SSL://h:1\nsuper.users=User:kafka\nsasl.enabled.mechanisms=GSSAPI"
	const denied = "User:ann@EXAMPLE.COM,Topic,LITERAL,t,Write,Deny,*"
	expect(t, "principal -:2", " User:ann}", kerberos, denied)
	expect(t, "principal -:2", " User:app}", kerberos, "User:app/host,Topic,LITERAL,t,Write,Allow,*")
	expect(t, "", "", kerberos+",SCRAM-SHA-512", denied)
	expect(t, "", "", kerberos+"\nlisteners=SASL_SSL://h:1,SSL://h:2\nssl.client.auth=required\nssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/", denied)
	expect(t, "", "", "", denied)
}

func TestApplicationsNeedAListenerOtherThanTheBrokers(t *testing.T) {
	const settings = authorizer + "listeners=IN://h:1,APPS://h:2\nlistener.security.protocol.map=IN:SSL,APPS:SASL_SSL\ninter.broker.listener.name=IN\n" +
		"listener.name.in.ssl.client.auth=required\nsasl.enabled.mechanisms=SCRAM-SHA-512\nsuper.users=User:CN=root\n"
	shop := "User:CN=shop,Topic,LITERAL,t,Write,Allow,*"
	expect(t, "inter-broker -:3", "APPS:SASL_SSL", settings, writes, shop, "User:CN=root,Topic,LITERAL,t,Write,Allow,*")
	expect(t, "", "", settings, shop, onCluster("User:CN=shop", "ClusterAction", "Allow", "*"))
	expect(t, "", "", settings+"listeners=IN://h:1", shop)

	const shared = settings + "listener.security.protocol.map=IN:SASL_SSL,APPS:SSL\nssl.client.auth=required"
	if r := aclexplain.Lint(load(t, shared, writes), false, nil); places(r) != "internal-user -:2" || r.Count() != 0 {
		t.Errorf("Lint of a SASL user of the inter-broker listener = %+v, want one remark", r)
	}
}

func TestAnAllowIsCancelledAlthoughItsImpliedDescribeRemains(t *testing.T) {
	expect(t, "cancelled -:2", "only the implied DESCRIBE: DENY User:* WRITE", "", writes, "User:*,Topic,LITERAL,t,Write,Deny,*", "User:*,Topic,LITERAL,t,Read,Deny,*")
	expect(t, "", "", "", writes, "User:*,Topic,LITERAL,t,Write,Deny,10.0.0.1")
	expect(t, "", "", "", "User:ann,Topic,LITERAL,t,All,Allow,*", "User:*,Topic,LITERAL,t,Write,Deny,*")
}

func TestLintFindsStrayQuotesVariablesAndListsInNames(t *testing.T) {
	const variable, list = "the variable's value", "one ACL for each name"
	for name, want := range map[string]string{
		"'CN=shop,O=Example'": "User:CN=shop,O=Example", `CN=shop,O=Example"`: "User:CN=shop,O=Example", "CN=shop'": "User:CN=shop",
		"“ann”": "User:ann", "ops'": "User:ops", "ann\u200b": "User:ann", "$USER": variable, "CN=${name}": variable, "<name>": variable,
		"ann,bob": list, "CN=a;User:CN=b": list, "User:ann": "User:ann", "User:ann;User:bob": list,
		"CN=O'Brien": "", `CN=Bob \"B\"`: "", `CN=5\"`: "", "CN=a,O=Teachers'": "", "CN=a,O=“Acme”": "", "CN='a'": "", "o'brien": "",
		"HOST$": "", `Doe\, J`: "", "$ConnectionString": "", "CN=a,OU=b": "",
	} {
		b := binding(acl.Allow, acl.Write, "*")
		b.Principal = "User:" + name
		if _, got := lint(t, kafka44, nil, b); got != strings.TrimSuffix("principal: "+want, "principal: ") {
			t.Errorf("%s: %q, want %q", b.Principal, got, want)
		}
	}
	expect(t, "principal -:2", " User:ann}", "", "“User:ann”,Topic,LITERAL,t,Write,Allow,*")
	expect(t, "topic-name -:2", `name "t"`, "", "User:ann,Topic,LITERAL,“t”,Write,Allow,*")
	for name, want := range map[string]string{"'app'": "name app", " app": "name app", "a,b": list, "${GROUP}": variable, "$Default": "", "my app": ""} {
		b := read("*")
		b.Type, b.Name = acl.Group, name
		if _, got := lint(t, kafka44, nil, b); got != strings.TrimSuffix("name-pattern: "+want, "name-pattern: ") {
			t.Errorf("group %q: %q, want %q", name, got, want)
		}
	}
}

func TestAUserResourceIsNamedByAPrincipal(t *testing.T) {
	tokens := func(name string) string { return `User:ann,User,LITERAL,"` + name + `",CreateTokens,Allow,*` }
	expect(t, "", "", "", tokens("User:bob"), tokens("User:CN=bob,O=Example"))
	expect(t, "name-pattern -:2", "one ACL for each name", "", tokens("User:bob,User:eve"))
	expect(t, "name-pattern -:2", "name User:bob}", "", tokens("User:'bob'"))
}

func TestReadWithoutAGroupIsOneRemark(t *testing.T) {
	const reads = "User:ann,Topic,LITERAL,t,Read,Allow,*"
	r := aclexplain.Lint(load(t, "", reads, "User:ann,Topic,LITERAL,u,Read,Allow,*"), false, nil)
	if places(r) != "no-group -:2" || r.Count() != 0 {
		t.Errorf("Lint = %+v, want one remark", r)
	}
	expect(t, "", "", "", reads, "User:ann,Group,PREFIXED,app,Read,Allow,*")
	expect(t, "", "", "", reads, "User:*,Group,LITERAL,*,All,Allow,*")
	expect(t, "", "", "super.users=User:ann", reads)
}

func TestPrincipalsThatCanChangeACLsOrDeleteAnyTopicGetARemark(t *testing.T) {
	all := onCluster("User:tool", "All", "Allow", "*")
	expect(t, "changes-acls -:2, deletes-topics -:2", "User:tool can delete any topic, even against a DENY", "", all)
	expect(t, "changes-acls -:2, changes-acls -:3", "User:b can create and delete any ACL", "",
		onCluster("User:a", "Alter", "Allow", "*"), onCluster("User:b", "Alter", "Allow", "10.0.0.0/8"))
	expect(t, "deletes-topics -:2", "", "", onCluster("User:tool", "Delete", "Allow", "*"))
	expect(t, "changes-acls -:2", "", "", all, onCluster("User:*", "Delete", "Deny", "*"))
	expect(t, "changes-acls -:2", "", "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", all)
	expect(t, "deletes-topics -:2", "for which it has no DENY", "", "User:tool,Topic,LITERAL,*,All,Allow,*")
	expect(t, "", "", "", "User:tool,Topic,PREFIXED,tmp-,Delete,Allow,*")
	expect(t, "", "", authorizer+"super.users=User:tool", all)
}
