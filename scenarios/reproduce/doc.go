// Package reproduce builds a lab from a cluster's ACLs, and checks that a lab or cluster decides as a lab file expects.
//
// [Plan] takes ACLs and broker properties. For each ACL it plans a request that the ACL decides and the nearest requests that
// the ACL does not match, with the subnets, users and listeners that they need. [Setup.Files] is the lab file and its side
// files. [Seed] gives a running lab its topics, ACLs and SCRAM users. [Book.CheckLab] and [Book.CheckCluster] send one request per
// expected decision over real connections and return a [Result] for each. [Book.Coverage] counts the ACLs that those results
// exercised, and explains the rest.
//
// [PlanReplay] makes such a lab a scenario, in which the clients of a snapshot connect and a broker restarts.
//
// The package decides nothing about access itself: expectations come from [acl.Authorizer], observations from the broker.
package reproduce
