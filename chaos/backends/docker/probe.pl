# probe.pl SECONDS HOST:PORT...: connects to all at once, and prints open, refused or silent for each, one in a line.
use strict;
use warnings;
use Errno qw(EINPROGRESS);
use Fcntl qw(F_SETFL O_NONBLOCK);
use Socket qw(:DEFAULT inet_pton);

my ($left, @targets) = @ARGV;
my (@reaches, %waiting);
for my $i (0 .. $#targets) {
    my ($host, $port) = $targets[$i] =~ /^(.*):(\d+)$/;
    my ($family, $pack) = $host =~ /:/ ? (AF_INET6, \&pack_sockaddr_in6) : (AF_INET, \&pack_sockaddr_in);
    socket(my $socket, $family, SOCK_STREAM, 0) or die "socket: $!";
    fcntl($socket, F_SETFL, O_NONBLOCK) or die "fcntl: $!";
    if (connect($socket, $pack->($port, inet_pton($family, $host)))) { $reaches[$i] = 'open' }
    elsif ($! == EINPROGRESS) { $waiting{$i} = $socket }
    else { $reaches[$i] = 'refused' }
}
while (%waiting && $left > 0) {
    my $writable = '';
    vec($writable, fileno($_), 1) = 1 for values %waiting;
    (undef, $left) = select(undef, $writable, undef, $left);
    for my $i (grep { vec($writable, fileno($waiting{$_}), 1) } keys %waiting) {
        my $error = unpack 'i', getsockopt(delete $waiting{$i}, SOL_SOCKET, SO_ERROR);
        $reaches[$i] = $error == 0 ? 'open' : 'refused';
    }
}
print $reaches[$_] // 'silent', "\n" for 0 .. $#targets;
