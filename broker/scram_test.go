package broker_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The expected results are Kafka 4.4.0's, for several changes of one user's credentials in a request and for an empty
// salt.
func TestFirstErrorForASCRAMUserIsReturned(t *testing.T) {
	t.Parallel()
	r := dial(t, start(t, plainConfig()).Addr("PLAINTEXT"))
	upsertion := func(user string, iterations int32, salt string) kmsg.AlterUserSCRAMCredentialsRequestUpsertion {
		u := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
		u.Name = user
		u.Mechanism = 1
		u.Iterations = iterations
		u.Salt = []byte(salt)
		u.SaltedPassword = []byte("salted")
		return u
	}
	deletion := kmsg.NewAlterUserSCRAMCredentialsRequestDeletion()
	deletion.Name, deletion.Mechanism = "a", 2
	for _, c := range []struct {
		name  string
		puts  []kmsg.AlterUserSCRAMCredentialsRequestUpsertion
		drops []kmsg.AlterUserSCRAMCredentialsRequestDeletion
		want  string
	}{
		{"twice", []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{upsertion("a", 4096, "s"), upsertion("a", 8192, "s")}, nil, "92 A user credential cannot be altered twice in the same request"},
		{"bad, then good", []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{upsertion("a", 1, "s"), upsertion("a", 4096, "s")}, nil, "93 Too few iterations"},
		{
			"dropped that is not there, and put",
			[]kmsg.AlterUserSCRAMCredentialsRequestUpsertion{upsertion("a", 4096, "s")},
			[]kmsg.AlterUserSCRAMCredentialsRequestDeletion{deletion},
			"91 Attempt to delete a user credential that does not exist",
		},
		{"without salt", []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{upsertion("a", 4096, "")}, nil, "0 "},
	} {
		req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		req.Upsertions, req.Deletions = c.puts, c.drops
		results := roundTrip[*kmsg.AlterUserSCRAMCredentialsResponse](r, req).Results
		if len(results) != 1 {
			t.Errorf("%s: %d results, want 1", c.name, len(results))
			continue
		}
		got := fmt.Sprint(results[0].ErrorCode, " ")
		if results[0].ErrorMessage != nil {
			got += *results[0].ErrorMessage
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
	described := roundTrip[*kmsg.DescribeUserSCRAMCredentialsResponse](r, kmsg.NewPtrDescribeUserSCRAMCredentialsRequest())
	if len(described.Results) != 1 || described.Results[0].ErrorMessage == nil || *described.Results[0].ErrorMessage != "" {
		t.Errorf("the user is described as %+v, want one without a problem, told as an empty text", described.Results)
	}
}
