# shellcheck shell=bash
# The archive `drops` has the files of drops/, and a node on which the release has applied
# running.toml, deal.toml and raffle.toml. It also has what the release's door has left with a shop and
# with two visitors.

write_drops() {
    local name
    cp "${here:?}"/drops/* .
    iconv -f utf-8 -t windows-1252 "$here"/drops/stock.csv >stock.csv
    change apply running.toml
    env "${clock[@]:?}" "${binary:?}" drop export running >exported.toml
    for name in deal raffle; do
        change apply "$name.toml" --yes --accept on_sale,offers
        env "${clock[@]}" "$binary" drop export "$name" >"$name-exported.toml"
    done
    "$binary" door texts | jq 'map_values("de: " + .)' >de.json
    start door env "${clock[@]}" "$binary" door --json --work 1 --listen 127.0.0.1:0 --trusted-proxy 127.0.0.1 \
        --rules rules.toml
    door=$(ready door url)
    enter admitted
    enter waiting
    curl -sSf -D - -b admitted.jar -H 'X-Forwarded-Uri: /checkout' -H 'X-Forwarded-Method: GET' \
        "$door/_sluice-auth" | grep -i '^sluice-' >admitted.headers
    stop door TERM
    rm ./*.jar
}

# call_door VISITOR CALL BODY FILTER: whether the answer passes a filter of jq. Sets `answer`.
call_door() {
    answer=$(curl -sS -b "$1.jar" -c "$1.jar" --json "$3" "$door/_sluice/$2")
    jq -e "$4" <<<"$answer" >/dev/null
}

# enter STATE: a visitor joins, and reaches this state. STATE.cookies gets its header `Cookie`.
enter() {
    wait_until call_door "$1" me '{}' .puzzle
    call_door "$1" join "$(jq '{puzzle, answer: 0}' <<<"$answer")" .state
    wait_until call_door "$1" me '{}' ".state == \"$1\""
    awk 'NF == 7 { printf "%s=%s; ", $6, $7 }' "$1.jar" >"$1.cookies"
}

# apply OUTCOME ARGUMENTS…: the plan is text for people, so the steps after it show the result.
apply() { only='{ok, outcome, error, line} | del(.[] | nulls)' step "$1" apply "${@:2}"; }

# report_drop DROP PRODUCT…
report_drop() {
    local product
    # These depend on chance, on the order of the requests, or on the advice of `drop check`.
    # shellcheck disable=SC2034 # `step` reads it.
    local only='del(.commitment, .line_id, .line_id_str, .product_number, .ready)'
    step - drop show "$1"
    step - drop results "$1"
    step - room show "$1"
    for product in "${@:2}"; do step - product show "$product"; done
}

report_drops() {
    local group
    apply unchanged running.toml
    apply unchanged exported.toml
    apply applied defaults.toml
    report_drop defaults A
    apply differs all-keys.toml --dry-run
    apply applied all-keys.toml
    apply unchanged all-keys.toml
    report_drop all-keys SHOE SOCKS SET Mütze/S
    for group in orders packers; do only='del(.lag, .last, .cursor)' step - group show "$group"; done
    apply applied changed.toml
    report_drop all-keys SHOE SOCKS
    apply applied changed.toml --change-stock=SHOE --prune
    report_drop all-keys SHOE
    only='{products: [.products[] | {product}]}' step - drop results all-keys
    apply not_possible next.toml
    only='{ok}' step - drop end all-keys --yes
    apply applied next.toml
    report_drop next SHOE
    report_stored_drops
}

# The stored drop must equal both its file and its export, which spells all settings out.
report_stored_drops() {
    local name
    for name in deal{,-exported} raffle{,-exported}; do apply unchanged "$name.toml"; done
    report_drop deal KETTLE Rot Blau
    step - drop waiting raffle
    step - room show raffle
}
