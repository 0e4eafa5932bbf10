// Package reproduce builds a lab from a cluster's ACLs, and checks that a lab or cluster allows and denies requests as
// a lab file expects.
//
// [Plan] takes ACLs and broker properties. For each ACL it plans a request that the ACL decides and the nearest
// requests that the ACL does not match, with the subnets, users and listeners that they need. [Setup.Files] returns the
// lab file and its side files. [Seed] creates the topics, ACLs and SCRAM users in a running lab.
//
// [Open] reads a lab file's ACLs and expected decisions into a [Book]. [Book.CheckLab] and [Book.CheckCluster] send one
// request per expected decision over real connections, and return a [Result] for each. [Book.Coverage] counts the ACLs
// that those results exercised, and explains the rest.
//
// [PlanReplay] extends such a lab to a scenario, in which the clients of a snapshot connect and a broker restarts.
//
// The package makes no access decisions itself: expectations come from [acl.Authorizer], and observations from the
// broker.
package reproduce
