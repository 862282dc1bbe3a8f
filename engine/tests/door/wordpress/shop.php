<?php
// A plug-in that keeps WordPress offline, makes its answers repeatable, and adds a checkout.

add_filter('pre_http_request', fn (): WP_Error => new WP_Error('offline', 'No requests.'));
add_filter('pre_wp_mail', '__return_true');
add_filter('random_password', fn (): string => 'predictable');
add_filter('nonce_life', fn (): int => PHP_INT_MAX);

add_shortcode('checkout', fn (): string => is_page('checkout') ? 'THE CHECKOUT' : '');

// Shows what has arrived, so that a changed request gives a changed page.
add_shortcode('request', function (): string {
    $file = fn (array $it): array => [$it['name'], sha1_file($it['tmp_name'])];
    $door = array_filter(
        $_SERVER,
        fn (string $name): bool => str_starts_with($name, 'HTTP_SLUICE'),
        ARRAY_FILTER_USE_KEY,
    );
    return esc_html(json_encode([
        'line' => [$_SERVER['REQUEST_METHOD'], $_SERVER['HTTP_HOST'], $_SERVER['REQUEST_URI']],
        'form' => $_POST,
        'body' => sha1_file('php://input'),
        'files' => array_map($file, $_FILES),
        'cookies' => array_keys($_COOKIE),
        'user' => wp_get_current_user()->user_login,
        'door without a badge' => isset($_COOKIE['sluice_badge_drop']) ? [] : $door,
    ], JSON_INVALID_UTF8_SUBSTITUTE | JSON_THROW_ON_ERROR));
});

add_action('send_headers', function (): void {
    for ($nth = 0; $nth < (int) ($_GET['preloads'] ?? 0); $nth++) {
        header("Link: </pictures/shoe-$nth.png>; rel=preload; as=image", false);
    }
});
