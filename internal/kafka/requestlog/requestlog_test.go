package requestlog

import "testing"

func TestOnlyEntriesOfTheRequestLogAreRemovedAlsoIfTheyAreCutOff(t *testing.T) {
	const other = "[2027-01-05 10:00:00,000] INFO Principal = User:a is Denied (kafka.authorizer.logger)\n"
	log := `word":"c2VjcmV0"}} (kafka.request.logger)` + "\n" + other +
		`[2027-01-05 10:00:00,001] DEBUG Completed request:{"saltedPassword":"c2VjcmV0"} (kafka.request.logger)` + "\r\n" + other +
		`[2027-01-05 10:00:00,002] DEBUG Completed request:{"saltedPassword":"c2Vj`
	if got := Remove(log); got != other+other {
		t.Errorf("Remove = %q, want the two lines of the authorizer", got)
	}
}
