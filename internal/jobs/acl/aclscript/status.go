package aclscript

// truth is a fact that may not be known.
type truth int

const (
	no truth = iota
	maybe
	yes
)

func truthOf(fact bool) truth {
	if fact {
		return yes
	}
	return no
}

func (t truth) not() truth        { return yes - t }
func (t truth) and(u truth) truth { return min(t, u) }
func (t truth) or(u truth) truth  { return max(t, u) }

// merge returns what is known if either t or u applies.
func (t truth) merge(u truth) truth {
	if t == u {
		return t
	}
	return maybe
}

// status is what is known about an exit status.
type status struct {
	ok       truth // it is 0
	presumed bool  // ok holds only if kafka-acls and the setup commands succeed
	ofSetup  bool  // it is presumed of a setup command, which holds only while the script does not ask
}

func success() status         { return status{ok: yes} }
func failure() status         { return status{ok: no} }
func unknownStatus() status   { return status{ok: maybe} }
func presumedSuccess() status { return status{ok: yes, presumed: true} }

// merge returns what is known if either a or b applies.
func (a status) merge(b status) status {
	if a.ok.merge(b.ok) == maybe {
		return unknownStatus()
	}
	return status{ok: a.ok, presumed: a.presumed || b.presumed, ofSetup: a.ofSetup || b.ofSetup}
}

// and returns the status of a pipeline under pipefail.
func (a status) and(b status) status {
	if a.ok.and(b.ok) == maybe {
		return unknownStatus()
	}
	return status{ok: a.ok.and(b.ok), presumed: a.presumed || b.presumed, ofSetup: a.ofSetup || b.ofSetup}
}

// The values of $? that are not constant.
func anyCode() word      { return unknownWord("$?") }
func failureCode() word  { return unknownWord("$? (not 0)") }
func presumedZero() word { return unknownWord("$? (presumably 0)") }

// code returns the value of $?.
func (a status) code() word {
	switch a {
	case success():
		return word{text: "0"}
	case failure():
		return failureCode()
	case presumedSuccess():
		return presumedZero()
	}
	return anyCode()
}
