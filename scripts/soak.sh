#!/usr/bin/env bash
# Repeats for minutes what elsewhere is tested a few times, with a line of progress every few seconds and figures at the end.
# SOAK_KILLS, SOAK_SCRIPTS, SOAK_LABS and SOAK_CONNECTIONS say how often, and SOAK_SEED where the generated tests start.
# It then runs all the cases of which make test-long takes a sample. That takes hours; SOAK_CASES=no leaves it out.
# Root; wants a quiet machine.
set -euo pipefail
export BROKERLAB_BINARY=${BROKERLAB_BINARY:-$PWD/bin/brokerlab}
echo "# $(date -u +%Y-%m-%d), $(nproc) cores, Linux $(uname -r), $(go version | cut -d' ' -f3)"
seed=${SOAK_SEED:-$(date +%s)}
echo "model: first seed $seed"
status=0
# Without a package argument, go test shows progress as it is printed.
go test -C e2e/storage -count=1 -timeout 60m -run TestClusterAgreesWithModel -seed "$seed" -kills "${SOAK_KILLS:-1000}" || status=1
go test -C internal/jobs/acl/aclscript -count=1 -timeout 0 -v -run TestGeneratedScripts -seed "$seed" -scripts "${SOAK_SCRIPTS:-10000}" || status=1
go test -tags soak ./scenarios/soak -count=1 -timeout 60m -v || status=1

[ "${SOAK_CASES:-}" != no ] || exit $status
export BROKERLAB_LONG=1 BROKERLAB_SOAK=1
unset BROKERLAB_CASES # it would replace the size of every test
export BROKERLAB_SEED=${BROKERLAB_SEED:-$((seed % 1000000 + 1))} # names of labs contain it
echo "generated cases: BROKERLAB_SEED=$BROKERLAB_SEED"
go test -C internal/jobs/acl/reproduce -count=1 -timeout 0 -v -run '^TestLongExplainTheLabAndKafkaAgree$' || status=1
scripts/test-selected.sh -count=1 -timeout 0 -v -run '^TestLongNoWellFormedRequestPanics$/^proxy$' ./broker || status=1
sampled=(
	acl/NoChangeOfAccessPassesItsReview
	acl/ExplainAndCheckAnswerAsTheGivenCluster
	bench/GeneratedBenchmarksNameTheLimitThatBinds
	bench/TheOnlyRateOfALabIsNamedInEveryRun
	gates/NoHarmfulChangePassesItsScenario
	gates/AVerdictDoesNotDependOnTheSpeedOfClients
	gates/NoConditionPassesWithoutAPathInAnyCombination
	gates/AFileDoesNotPassOnItsOwnHarmWithKafkaOrLibraries
	incidents/IncidentsPassWithRealLibraries
	scenario/RunAndExplainAgreeOnThePrincipalsOfGeneratedConfigs
	sizing/HeapsFillWhereTheyWerePredicted
	sizing/AProposalHoldsUnderTwiceTheClientsAndARestart
	sizing/ThreeTimesTheProposalFillsTheHeap
	sizing/KafkaStaysUpUnderTheProposalForDrawnBrokers
	storage/WhatIsAcknowledgedSurvivesAFullDisk
)
for test in "${sampled[@]}"; do
	scripts/test-selected.sh -count=1 -timeout 0 -v -run "^Test${test#*/}\$" "./e2e/${test%/*}" || status=1
done
exit $status
