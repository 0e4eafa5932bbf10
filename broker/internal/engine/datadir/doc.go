// Package datadir locks the data directory of the embedded engine and repairs it before kfake loads it.
//
// It reads and rewrites files that are private to kfake, so it depends on the exact kfake version in go.mod. The tests
// in e2e/storage open directories of earlier releases, to catch an upgrade that breaks them.
//
// kfake saves a partition's offsets, its aborted transactions and the producers' sequence numbers only at a clean stop,
// and its own replay after a kill gets them wrong. After a kill, [Open] therefore scans every segment, ends the open
// transactions, and writes the files that a clean stop would have left. Each step can be repeated, so a kill during the
// repair is safe.
//
// Two things are not in kfake's files at all, and are saved before kfake acts: the log start offsets ([Starts]), and
// the offsets and commit decisions of transactions in progress ([Transactions]). Two more are saved before
// the client gets its response: the deletions of groups ([DeletedGroups]), and the start offsets of share groups
// ([ShareStarts]).
package datadir
