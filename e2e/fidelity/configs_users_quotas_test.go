package fidelity

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// quotaEntityPart is one type and name of a quota entity. A nil name stands for the default entity.
type quotaEntityPart struct {
	kind string
	name *string
}

// alterQuotasRequest returns an AlterClientQuotas request. If validateOnly is set, the broker checks the entries
// without applying them.
func alterQuotasRequest(validateOnly bool, entries ...kmsg.AlterClientQuotasRequestEntry) *kmsg.AlterClientQuotasRequest {
	r := kmsg.NewPtrAlterClientQuotasRequest()
	r.Version, r.ValidateOnly, r.Entries = 1, validateOnly, entries
	return r
}

// quotaEntry returns the AlterClientQuotas entry that sets values on one entity. A value of negative infinity removes
// its key, unless the key is empty.
func quotaEntry(values map[string]float64, parts ...quotaEntityPart) kmsg.AlterClientQuotasRequestEntry {
	e := kmsg.NewAlterClientQuotasRequestEntry()
	for _, p := range parts {
		entity := kmsg.NewAlterClientQuotasRequestEntryEntity()
		entity.Type, entity.Name = p.kind, p.name
		e.Entity = append(e.Entity, entity)
	}
	for _, key := range sortedKeys(values) {
		op := kmsg.NewAlterClientQuotasRequestEntryOp()
		op.Key, op.Value = key, values[key]
		if op.Key != "" && math.IsInf(op.Value, -1) {
			op.Value, op.Remove = 0, true
		}
		e.Ops = append(e.Ops, op)
	}
	return e
}

// quotaFilterPart is one component of a DescribeClientQuotas filter. Its match field is 0 for an exact name, 1 for the
// default entity and 2 for any name.
type quotaFilterPart struct {
	kind  string
	match int8
	name  *string
}

// describeQuotasRequest returns a DescribeClientQuotas request. If strict is set, an entity matches only if it has no
// entity types other than those in parts.
func describeQuotasRequest(strict bool, parts ...quotaFilterPart) *kmsg.DescribeClientQuotasRequest {
	r := kmsg.NewPtrDescribeClientQuotasRequest()
	r.Version, r.Strict = 1, strict
	for _, p := range parts {
		c := kmsg.NewDescribeClientQuotasRequestComponent()
		c.EntityType, c.MatchType, c.Match = p.kind, kmsg.QuotasMatchType(p.match), p.name
		r.Components = append(r.Components, c)
	}
	return r
}

func TestClientQuotasAreStoredLikeKafka(t *testing.T) {
	b := newPair(t, "ours:brokerlab.allow.unenforced.quotas=true")
	removed := math.Inf(-1)
	user, client, ip := quotaEntityPart{"user", new("quota-u")}, quotaEntityPart{"client-id", new("quota-c")}, quotaEntityPart{"ip", new("192.0.2.7")}
	anyUser, anyClient, anyIP := quotaEntityPart{"user", nil}, quotaEntityPart{"client-id", nil}, quotaEntityPart{"ip", nil}
	rate := func(v float64) map[string]float64 { return map[string]float64{"producer_byte_rate": v} }
	conns := func(v float64) map[string]float64 { return map[string]float64{"connection_creation_rate": v} }
	requests := map[string]*kmsg.AlterClientQuotasRequest{
		"none": alterQuotasRequest(true), "user": alterQuotasRequest(true, quotaEntry(rate(1000), user)), "client": alterQuotasRequest(true, quotaEntry(rate(1000), client)), "both": alterQuotasRequest(true, quotaEntry(rate(1000), user, client)),
		"both the other way": alterQuotasRequest(true, quotaEntry(rate(1000), client, user)), "defaults": alterQuotasRequest(true, quotaEntry(rate(1), anyUser, anyClient)), "ip": alterQuotasRequest(true, quotaEntry(conns(7), ip)),
		"default ip": alterQuotasRequest(true, quotaEntry(conns(7), anyIP)), "ip with a user": alterQuotasRequest(true, quotaEntry(conns(7), ip, user)), "ip's bytes": alterQuotasRequest(true, quotaEntry(rate(7), ip)),
		"user's connections": alterQuotasRequest(true, quotaEntry(conns(7), user)), "no parts": alterQuotasRequest(true, quotaEntry(rate(1))), "unknown type": alterQuotasRequest(true, quotaEntry(rate(1), quotaEntityPart{"group", new("g")})),
		"empty type": alterQuotasRequest(true, quotaEntry(rate(1), quotaEntityPart{"", new("g")})), "a type twice": alterQuotasRequest(true, quotaEntry(rate(1), user, quotaEntityPart{"user", new("other")})),
		"empty user": alterQuotasRequest(true, quotaEntry(rate(1), quotaEntityPart{"user", new("")})), "empty client": alterQuotasRequest(true, quotaEntry(rate(1), quotaEntityPart{"client-id", new("")})), "empty ip": alterQuotasRequest(true, quotaEntry(conns(1), quotaEntityPart{"ip", new("")})),
		"a range": alterQuotasRequest(true, quotaEntry(conns(1), quotaEntityPart{"ip", new("10.0.0.0/8")})), "a star": alterQuotasRequest(true, quotaEntry(conns(1), quotaEntityPart{"ip", new("*")})), "a bad ip": alterQuotasRequest(true, quotaEntry(conns(1), quotaEntityPart{"ip", new("300.1.1.1")})),
		"IPv6": alterQuotasRequest(true, quotaEntry(conns(1), quotaEntityPart{"ip", new("2001:db8::1")})), "a blank": alterQuotasRequest(true, quotaEntry(conns(1), quotaEntityPart{"ip", new(" 127.0.0.2")})),
		"unknown key": alterQuotasRequest(true, quotaEntry(map[string]float64{"no_such": 1}, user)), "an empty key": alterQuotasRequest(true, quotaEntry(map[string]float64{"": 1}, user)), "no ops": alterQuotasRequest(true, quotaEntry(nil, user)),
		"zero": alterQuotasRequest(true, quotaEntry(rate(0), user)), "negative": alterQuotasRequest(true, quotaEntry(rate(-1), user)), "a fraction": alterQuotasRequest(true, quotaEntry(rate(1.5), user)), "NaN": alterQuotasRequest(true, quotaEntry(rate(math.NaN()), user)),
		"infinite": alterQuotasRequest(true, quotaEntry(rate(math.Inf(1)), user)), "huge": alterQuotasRequest(true, quotaEntry(rate(1e300), user)), "too much": alterQuotasRequest(true, quotaEntry(rate(9.3e18), user)), "ip 0": alterQuotasRequest(true, quotaEntry(conns(0), ip)),
		"ip fraction": alterQuotasRequest(true, quotaEntry(conns(0.5), ip)), "ip too much": alterQuotasRequest(true, quotaEntry(conns(2147483648), ip)), "ip negative": alterQuotasRequest(true, quotaEntry(conns(-1), ip)), "ip NaN": alterQuotasRequest(true, quotaEntry(conns(math.NaN()), ip)),
		"request percentage": alterQuotasRequest(true, quotaEntry(map[string]float64{"request_percentage": 12.5}, user)), "mutations": alterQuotasRequest(true, quotaEntry(map[string]float64{"controller_mutation_rate": 0.5}, user)),
		"consumer fraction": alterQuotasRequest(true, quotaEntry(map[string]float64{"consumer_byte_rate": 0.5}, user)), "removed that is not": alterQuotasRequest(true, quotaEntry(rate(removed), user)), "unknown removed": alterQuotasRequest(true, quotaEntry(map[string]float64{"no_such": removed}, user)),
		"twice": alterQuotasRequest(true, quotaEntry(rate(1), user), quotaEntry(rate(2), user)), "good and bad": alterQuotasRequest(true, quotaEntry(rate(1), user), quotaEntry(rate(-1), client)), "long": alterQuotasRequest(true, quotaEntry(rate(1), quotaEntityPart{"user", new(strings.Repeat("u", 5000))})),
		"two problems": alterQuotasRequest(true, quotaEntry(map[string]float64{"no_such": 1, "producer_byte_rate": -1}, user)), "not ASCII": alterQuotasRequest(true, quotaEntry(rate(1), quotaEntityPart{"user", new("ü/%")})),
	}
	again := quotaEntry(rate(1), user)
	again.Ops = append(again.Ops, again.Ops[0])
	requests["a key twice"] = alterQuotasRequest(true, again)
	for name, req := range requests {
		b.compare(t, "quotas/validated/"+name, func(t *testing.T, p *brokerProcess) any { return p.rootResponseView(t, req) })
	}

	ask := map[string]*kmsg.DescribeClientQuotasRequest{
		"all": describeQuotasRequest(false), "all strictly": describeQuotasRequest(true), "user": describeQuotasRequest(false, quotaFilterPart{"user", 0, user.name}), "user strictly": describeQuotasRequest(true, quotaFilterPart{"user", 0, user.name}), "any user": describeQuotasRequest(false, quotaFilterPart{"user", 2, nil}),
		"any user strictly": describeQuotasRequest(true, quotaFilterPart{"user", 2, nil}), "default user": describeQuotasRequest(false, quotaFilterPart{"user", 1, nil}), "user and client": describeQuotasRequest(true, quotaFilterPart{"user", 0, user.name}, quotaFilterPart{"client-id", 0, client.name}),
		"ip": describeQuotasRequest(false, quotaFilterPart{"ip", 0, ip.name}), "any ip": describeQuotasRequest(false, quotaFilterPart{"ip", 2, nil}), "default ip": describeQuotasRequest(true, quotaFilterPart{"ip", 1, nil}), "ip and user": describeQuotasRequest(false, quotaFilterPart{"ip", 2, nil}, quotaFilterPart{"user", 2, nil}),
		"unknown type": describeQuotasRequest(false, quotaFilterPart{"group", 2, nil}), "empty type": describeQuotasRequest(false, quotaFilterPart{"", 2, nil}), "twice": describeQuotasRequest(false, quotaFilterPart{"user", 2, nil}, quotaFilterPart{"user", 1, nil}), "match 3": describeQuotasRequest(false, quotaFilterPart{"user", 3, nil}),
		"exact of null": describeQuotasRequest(false, quotaFilterPart{"user", 0, nil}), "default with a name": describeQuotasRequest(false, quotaFilterPart{"user", 1, user.name}), "any with a name": describeQuotasRequest(false, quotaFilterPart{"user", 2, user.name}), "nobody": describeQuotasRequest(false, quotaFilterPart{"user", 0, new("nobody")}),
	}
	describe := func(when string) {
		for name, req := range ask {
			b.compare(t, "quotas/"+when+"/"+name, func(t *testing.T, p *brokerProcess) any {
				return sortListsNamed(p.rootResponseView(t, req), "Entity", "Values", "Entries")
			})
		}
	}
	describe("before")
	put := alterQuotasRequest(false, quotaEntry(map[string]float64{"producer_byte_rate": 1000, "consumer_byte_rate": 2000.0, "request_percentage": 12.5}, user), quotaEntry(rate(3), user, client), quotaEntry(rate(4), anyUser),
		quotaEntry(rate(5), anyUser, anyClient), quotaEntry(rate(6), client), quotaEntry(conns(700), ip), quotaEntry(conns(800), anyIP), quotaEntry(rate(-1), quotaEntityPart{"user", new("bad")}))
	b.compare(t, "quotas/put", func(t *testing.T, p *brokerProcess) any { return sortListsNamed(p.rootResponseView(t, put), "Entries") })
	observed := func(n int) {
		for _, p := range b.brokers() {
			kit.Eventually(t, fmt.Sprintf("%s has %d quotas", p.name, n), func() bool {
				resp, _ := p.requestAsRoot(t, describeQuotasRequest(false)).(*kmsg.DescribeClientQuotasResponse)
				return len(resp.Entries) == n
			})
		}
	}
	observed(7)
	describe("set")
	b.compare(t, "quotas/changed", func(t *testing.T, p *brokerProcess) any {
		return sortListsNamed(p.rootResponseView(t, alterQuotasRequest(false, quotaEntry(map[string]float64{"producer_byte_rate": 1001, "request_percentage": removed}, user), quotaEntry(rate(removed), user, client))), "Entries")
	})
	observed(6)
	describe("changed")
	b.compare(t, "quotas/removed", func(t *testing.T, p *brokerProcess) any {
		return sortListsNamed(p.rootResponseView(t, alterQuotasRequest(false, quotaEntry(map[string]float64{"producer_byte_rate": removed, "consumer_byte_rate": removed}, user), quotaEntry(rate(removed), anyUser),
			quotaEntry(rate(removed), anyUser, anyClient), quotaEntry(rate(removed), client), quotaEntry(conns(removed), ip), quotaEntry(conns(removed), anyIP))), "Entries")
	})
	observed(0)
	b.compare(t, "quotas/denied", func(t *testing.T, p *brokerProcess) any {
		alter, err := p.requestAs(t, "alice", alterQuotasRequest(true, quotaEntry(rate(1), user), quotaEntry(rate(-1), client)))
		if err != nil {
			return err.Error()
		}
		described, err := p.requestAs(t, "alice", describeQuotasRequest(false, quotaFilterPart{"group", 2, nil}))
		if err != nil {
			return err.Error()
		}
		return []any{p.view(alter, "ErrorMessage"), p.view(described, "ErrorMessage")}
	})
}

// scramUpsertion returns the AlterUserScramCredentials entry that gives a user a credential.
func scramUpsertion(user string, mechanism int8, iterations int32, salt, salted []byte) kmsg.AlterUserSCRAMCredentialsRequestUpsertion {
	u := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
	u.Name, u.Mechanism, u.Iterations, u.Salt, u.SaltedPassword = user, mechanism, iterations, salt, salted
	return u
}

// scramDeletion returns the AlterUserScramCredentials entry that deletes a user's credential. The mechanism is 1 for
// SCRAM-SHA-256 and 2 for SCRAM-SHA-512.
func scramDeletion(user string, mechanism int8) kmsg.AlterUserSCRAMCredentialsRequestDeletion {
	d := kmsg.NewAlterUserSCRAMCredentialsRequestDeletion()
	d.Name, d.Mechanism = user, mechanism
	return d
}

func TestSCRAMCredentialsAreStoredLikeKafka(t *testing.T) {
	b := sharedPair(t)
	salt := []byte("salt")
	salted, err := pbkdf2.Key(sha256.New, "secret", salt, 4096, sha256.Size)
	if err != nil {
		t.Fatal(err)
	}
	type (
		puts  = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion
		drops = []kmsg.AlterUserSCRAMCredentialsRequestDeletion
	)
	alter := func(puts puts, drops drops) *kmsg.AlterUserSCRAMCredentialsRequest {
		r := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		r.Upsertions, r.Deletions = puts, drops
		return r
	}
	describe := func(users ...string) *kmsg.DescribeUserSCRAMCredentialsRequest {
		r := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
		for _, user := range users {
			u := kmsg.NewDescribeUserSCRAMCredentialsRequestUser()
			u.Name = user
			r.Users = append(r.Users, u)
		}
		return r
	}
	one := func(name string, req kmsg.Request) {
		b.compare(t, "scram/"+name, func(t *testing.T, p *brokerProcess) any {
			return sortListsNamed(p.rootResponseView(t, req), "Results", "CredentialInfos")
		})
	}
	known := func(user string, n int) {
		for _, p := range b.brokers() {
			kit.Eventually(t, fmt.Sprintf("%s has %d credentials of %s", p.name, n, user), func() bool {
				resp, _ := p.requestAsRoot(t, describe(user)).(*kmsg.DescribeUserSCRAMCredentialsResponse)
				return len(resp.Results) == 1 && len(resp.Results[0].CredentialInfos) == n
			})
		}
	}
	one("nothing", alter(nil, nil))
	one("too few", alter(puts{scramUpsertion("scram-a", 1, 4095, salt, salted)}, nil))
	one("too many", alter(puts{scramUpsertion("scram-a", 1, 16385, salt, salted)}, nil))
	one("negative", alter(puts{scramUpsertion("scram-a", 2, -1, salt, salted)}, nil))
	one("no name", alter(puts{scramUpsertion("", 1, 4096, salt, salted)}, drops{scramDeletion("", 1)}))
	for _, mechanism := range []int8{-1, 0, 3, 127} {
		one(fmt.Sprintf("mechanism %d", mechanism), alter(puts{scramUpsertion("scram-a", mechanism, 4096, salt, salted)}, nil))
		one(fmt.Sprintf("mechanism %d dropped", mechanism), alter(nil, drops{scramDeletion("scram-a", mechanism)}))
	}
	one("drop nobody", alter(nil, drops{scramDeletion("nobody", 1)}))
	one("twice", alter(puts{scramUpsertion("scram-a", 1, 4096, salt, salted), scramUpsertion("scram-a", 1, 8192, salt, salted)}, nil))
	one("two mechanisms at once", alter(puts{scramUpsertion("scram-a", 1, 4096, salt, salted), scramUpsertion("scram-a", 2, 4096, salt, salted)}, nil))
	one("put and drop", alter(puts{scramUpsertion("scram-a", 1, 4096, salt, salted)}, drops{scramDeletion("scram-a", 2)}))
	one("twice and bad", alter(puts{scramUpsertion("scram-a", 1, 1, salt, salted), scramUpsertion("scram-a", 1, 4096, salt, salted), scramUpsertion("scram-b", 1, 4097, salt, salted)}, nil))
	known("scram-b", 1)
	one("good and bad", alter(puts{scramUpsertion("scram-a", 1, 4096, salt, salted), scramUpsertion("scram-c", 1, 1, salt, salted)}, drops{scramDeletion("nobody", 2)}))
	known("scram-a", 1)
	one("a second mechanism", alter(puts{scramUpsertion("scram-a", 2, 16384, salt, slices.Repeat(salted, 2))}, nil))
	known("scram-a", 2)
	one("empty salt", alter(puts{scramUpsertion("scram-d", 1, 4096, nil, salted)}, nil))
	one("empty password", alter(puts{scramUpsertion("scram-e", 1, 4096, salt, nil)}, nil))
	known("scram-e", 0)
	one("a short password", alter(puts{scramUpsertion("scram-f", 2, 4096, salt, []byte("x"))}, nil))
	one("strange name", alter(puts{scramUpsertion("scram ü,=", 1, 4096, salt, salted)}, nil))
	for _, user := range []string{"scram-d", "scram-f", "scram ü,="} {
		known(user, 1)
	}
	one("describe one", describe("scram-a"))
	one("describe several", describe("scram-a", "scram-b", "nobody"))
	one("describe twice", describe("scram-a", "scram-a"))
	one("describe no name", describe(""))
	none := describe()
	none.Users = []kmsg.DescribeUserSCRAMCredentialsRequestUser{}
	b.compare(t, "scram/describe all", func(t *testing.T, p *brokerProcess) any {
		var observed []any
		for _, req := range []*kmsg.DescribeUserSCRAMCredentialsRequest{describe(), none} {
			resp, _ := p.requestAsRoot(t, req).(*kmsg.DescribeUserSCRAMCredentialsResponse)
			resp.Results = slices.DeleteFunc(resp.Results, func(r kmsg.DescribeUserSCRAMCredentialsResponseResult) bool {
				return !strings.HasPrefix(r.User, "scram")
			})
			observed = append(observed, sortListsNamed(p.view(resp), "Results", "CredentialInfos"))
		}
		return observed
	})
	one("drop one of two", alter(nil, drops{scramDeletion("scram-a", 1)}))
	known("scram-a", 1)
	one("drop it again", alter(nil, drops{scramDeletion("scram-a", 1)}))
	one("drop the rest", alter(nil, drops{scramDeletion("scram-a", 2), scramDeletion("scram-b", 1), scramDeletion("scram-d", 1), scramDeletion("scram-e", 1), scramDeletion("scram-f", 2), scramDeletion("scram ü,=", 1)}))
	known("scram-a", 0)
	one("describe who is gone", describe("scram-a"))
	b.compare(t, "scram/denied", func(t *testing.T, p *brokerProcess) any {
		var observed []any
		for _, req := range []kmsg.Request{alter(puts{scramUpsertion("scram-a", 1, 1, salt, salted)}, drops{scramDeletion("nobody", 1)}), describe("scram-a", "nobody")} {
			resp, err := p.requestAs(t, "alice", req)
			if err != nil {
				return err.Error()
			}
			observed = append(observed, sortListsNamed(p.view(resp, "ErrorMessage"), "Results"))
		}
		return observed
	})
}
