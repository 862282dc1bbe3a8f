//! A copy of Debian's WordPress, with its own Apache and MariaDB. It makes no request itself.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::process::Command;

use rustix::process::geteuid;
use sluice_testkit::command::succeed;
use sluice_testkit::{ForeignProcess, MysqlFlavour, MysqlServer, fixed_address, wait_until};
use tempfile::TempDir;

const FILES: [(&str, &str); 6] = [
    ("apache.conf", include_str!("apache.conf")),
    ("install.php", include_str!("install.php")),
    ("site/wp-config.php", include_str!("wp-config.php")),
    ("site/wp-content/mu-plugins/shop.php", include_str!("shop.php")),
    ("site/wp-content/themes/shop/index.php", include_str!("theme.php")),
    ("site/wp-content/themes/shop/style.css", "/* Theme Name: Shop */"),
];

pub struct WordPress {
    pub address: SocketAddr,
    apache: ForeignProcess,
    _database: MysqlServer,
    _folder: TempDir,
}

impl WordPress {
    pub fn start() -> Self {
        let database = MysqlServer::start(MysqlFlavour::Mariadb);
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path();
        succeed(Command::new("cp").args(["-RL", "/usr/share/wordpress"]).arg(root.join("site")));
        for (name, text) in FILES {
            fs::create_dir_all(root.join(name).parent().unwrap()).unwrap();
            fs::write(root.join(name), text).unwrap();
        }
        succeed(Command::new("php").arg(root.join("install.php")).env("DATABASE", database.url()));

        let mut command = Command::new("setpriv");
        if geteuid().is_root() {
            succeed(Command::new("chown").args(["-R", "www-data"]).arg(root));
            command.args(["--reuid=www-data", "--regid=www-data", "--clear-groups"]);
        }
        // Apache ends its workers by a signal to its process group, so it must have its own.
        command.args(["--pdeathsig", "TERM", "/usr/sbin/apache2", "-DNO_DETACH"]);
        let address = fixed_address();
        command.args(["-f", "apache.conf", "-d"]).arg(root).current_dir(root).env("ROOT", root);
        command.env("ADDRESS", address.to_string()).env("DATABASE", database.url());
        let mut apache = ForeignProcess::spawn(&mut command, &root.join("log"));
        apache.wait_until("its port", || TcpStream::connect(address).is_ok());
        Self { address, apache, _database: database, _folder: folder }
    }
}

impl Drop for WordPress {
    fn drop(&mut self) {
        self.apache.terminate();
        wait_until("the end of Apache", || self.apache.exit_code().is_some());
    }
}
