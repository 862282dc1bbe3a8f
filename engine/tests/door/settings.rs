//! The files of the page, and flags that cannot work.

use sluice_testkit::saved_forms::saved_forms;

use crate::guarded_shop::GuardedShop;

#[test]
fn the_page_takes_a_template_a_logo_a_colour_and_languages_as_people_save_them() {
    let site = GuardedShop::selling(1);
    let logo = site.write("logo.svg", "<?xml version='1.0'?><svg/>");
    let template =
        "<html lang={{language}}>\n<h2>{{ title }} für Sie</h2>{{logo}}{{room}}{{other}}\n";
    let texts =
        "{\n\"sold_out.title\": \"Ausverkauft</script>\",\n\"product.SHOE\": \"Größe 42\"\n}\n";
    for (template, texts) in saved_forms(template).iter().zip(saved_forms(texts)) {
        let files =
            [site.write("page.html", template), site.write("de_AT.json", texts), logo.clone()];
        let [template, texts, logo] = files.each_ref().map(|it| it.to_str().unwrap());
        let door = site.door(&[
            "--template",
            template,
            "--language-file",
            texts,
            "--logo",
            logo,
            "--title",
            "Tom & <Jo>",
            "--colour",
            "#fd0",
        ]);
        let mut visitor = door.visitor("192.0.2.1");
        let page = visitor.get("/_sluice/wait").body;
        for part in
            ["<h2>Tom &amp; &lt;Jo&gt; für Sie</h2><img", "{{other}}", "\"de-at\":{", "Größe 42"]
        {
            assert!(page.contains(part), "{part}: {page}");
        }
        assert!(page.contains("Ausverkauft\\u003c/script>"));
        assert_eq!(visitor.get("/_sluice/logo").header("content-type"), "image/svg+xml");
        let accent = "--sluice-accent: rgb(255 221 0); --sluice-on-accent: #000";
        assert!(visitor.get("/_sluice/room.css").body.contains(accent));
    }
}

#[test]
fn a_wrong_setting_is_named_before_the_door_listens() {
    let site = GuardedShop::without_drop();
    let file = |name, text: &str| site.write(name, text).to_str().unwrap().to_owned();
    for (flag, value, advice) in [
        ("--protect", "checkout".to_owned(), "begins with a slash"),
        ("--trusted-proxy", "0.0.0.0/0".to_owned(), "name your proxies"),
        ("--template", file("a.html", "<p>"), "{{room}}"),
        ("--logo", file("logo.pdf", "%PDF"), "must be SVG"),
        ("--language-file", file("de.json", r#"{"soldout": ""}"#), "no text \"soldout\""),
        ("--language-file", file("fr.json", "{,}"), "line 1"),
        ("--language-file", file("german.json", "{}"), "such as de.json"),
        ("--login-secret-file", file("secret", "short"), "at least 32"),
        ("--captcha", "turnstile".to_owned(), "--captcha-site-key"),
    ] {
        let output = site
            .door_command(&["--upstream", "http://127.0.0.1:1", flag, &value])
            .output()
            .unwrap();
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(output.status.code() == Some(2) && said.contains(advice), "{flag}: {said}");
    }
    let output = site.door_command(&[]).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("--upstream"));
}
