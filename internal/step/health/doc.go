// Package health derives the metrics working, errors and delay from what applications do. Models and real libraries report the same
// events to it, so a metric means the same for both.
//
// An application has a schedule: from its start, one record or commit is due every [Spec.Every]. The schedule does not wait for the
// application. What it has not sent in time counts as due all the same, and goes with the next record or commit that it sends.
//
// A record's delay ends when it is acknowledged. A consumer's ends when it has committed, and has read each partition up to
// the end that it knew of when the commit was due. So a consumer that keeps falling behind is late, as a producer is.
// What has failed
// goes on waiting until the same leader or coordinator accepts a later request, so the longest delay is the longest outage.
//
// The package reads no clock: each event comes with its time.
package health
