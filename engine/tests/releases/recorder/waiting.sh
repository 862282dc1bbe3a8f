# shellcheck shell=bash
# The part of the scenario that has waiting carts: a list, a raffle after its draw, and one before it.

# Sluice extends an offer that no consumer has read, at moments that a test cannot repeat.
read_offers=(group seek offers --to end --yes)

# wait_for CART ARGUMENTS…: the user has the name of the cart.
wait_for() { expect waiting cart hold "$1" --user "$1" --one-purchase --enter --revision 1 "${@:2}"; }

# keep_offer CART: waits for the offer, and keeps its reference.
keep_offer() {
    wait_until shows '.outcome == "reserved"' cart show "$1"
    change cart show "$1"
    keep "$1" reference
}

# put_list NAME YEAR LINE…: the drop ends, so the directory `aged` makes no offers.
put_list() {
    put_drop "$1" "opens = '$2-01-20T00:00Z'" "closes = '$2-02-20T00:00Z'" "waiting_list.answer_time = '2d'" "${@:3}"
}

# write_waiting_carts YEAR
write_waiting_carts() {
    local nth
    change group create offers --kind joined
    write_list "$1"
    put_list drawn "$1" "waiting_list.raffle_opens = '30d'" 'products.VINYL.stock = 2'
    for nth in 1 2 3 4 5; do wait_for "fan$nth" VINYL; done
    change drop start drawn --yes
    wait_until shows '.held == 2' product show VINYL
    wait_for latecomer VINYL
    put_list undrawn "$1" "waiting_list.raffle_opens = '30d'" 'products.POSTER.stock = 2'
    for nth in 1 2 3 4 5; do wait_for "entrant$nth" POSTER --note "card-$nth"; done
    expect cancelled cart hold entrant5 --user entrant5 --one-purchase --revision 2
    put_list over "$1" "waiting_list.raffle_opens = '30d'" 'products.OVER.stock = 1'
    wait_for loser OVER
    change drop call-off over --yes
    change "${read_offers[@]}"
}

# `first` has paid for its offer, and `second` has one. The full list has `pair`, which wants two units,
# `outlaw`, which is banned, `third`, and `edits`, which a change has sent to the back.
write_list() {
    put_list list "$1" 'waiting_list.size = 4' "waiting_list.form = '/waitlist'" 'key_limits.card.limit = 2' \
        'products.BAG.stock = 2'
    change drop start list --yes
    wait_for first BAG
    keep_offer first
    settle sold first pay-first
    wait_for second BAG --note stored-card
    keep_offer second
    wait_for edits BAG
    wait_for hidden BAG --note street
    change forget hidden
    wait_for pair BAG=2
    wait_for outlaw BAG
    wait_for third BAG --key "$(card 20)" --note gift
    expect waiting cart hold edits BAG --user edits --one-purchase --enter --revision 2 --note blue
    change ban add outlaw
}

# A catch-up must remove `outlaw` and `third` from the list.
write_waiting_after_backup() {
    expect cancelled cart hold second --user second --one-purchase --revision 2
    keep_offer third
    change "${read_offers[@]}"
}

report_lists() {
    step - drop waiting list --product BAG
    step - drop waiting drawn --product VINYL
    step - drop waiting undrawn --product POSTER
}

report_waiting_carts() {
    local name
    report_lists
    for name in first second third hidden fan{1..5} entrant{1,5} loser; do step - cart show "$name"; done
    step - room list drawn
    step - room verify drawn --user fan1
    only='{commitment, early_joins}' step - room show undrawn
}

# step_offer CART: the deadline of a new offer depends on the moment.
step_offer() {
    wait=true only='del(.deadline, .deadline_ms)' step - cart show "$1"
    only='{ok}' step - "${read_offers[@]}"
}

continue_waiting_carts() {
    local nth
    step_hold waiting third 1 BAG --enter --key "$(card 20)" --note gift
    step_hold already_waiting twin 1 BAG --enter --key "$(card 20)"
    step_hold list_full surplus 1 BAG --enter
    step_hold reserved second 1 BAG --enter --note stored-card
    step_settle sold first pay-first
    step_hold cancelled second 2
    keep_offer third
    step_offer third
    step_settle sold third pay-third
    step 'done' product restock VINYL 1 --id NEW-60
    wait_until shows '.held == 3' product show VINYL
    for nth in 1 2 3 4 5; do step_offer "fan$nth"; done
    # The stored key decides this draw.
    only='{ok}' step - drop start undrawn --yes
    wait_until shows '.held == 2' product show POSTER
    for nth in 1 2 3 4; do step_offer "entrant$nth"; done
    report_lists
}

continue_restored_lists() {
    report_lists
    step_settle sold third pay-third
    step 'done' product restock BAG 1 --id NEW-60
    keep_offer edits
    step_offer edits
}
