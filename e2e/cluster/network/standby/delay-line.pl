# Joins two new TUN devices, and delays every packet between them. Unlike netem, it needs no optional queueing discipline.
# perl delay-line.pl MILLISECONDS DEVICE DEVICE
use strict;
use warnings;
use Fcntl;
use Time::HiRes qw(clock_gettime CLOCK_MONOTONIC);

use constant { TUNSETIFF => 0x400454ca, IFF_TUN => 1, IFF_NO_PI => 0x1000, IFF_VNET_HDR => 0x4000 };
use constant { TUNSETOFFLOAD => 0x400454d0, TUN_F_CSUM => 1, TUN_F_TSO4 => 2, PACKET_BYTES_MAX => 66_000 };

sub create {
    my $request = pack('Z16 S x22', shift, IFF_TUN | IFF_NO_PI | IFF_VNET_HDR);
    sysopen(my $device, '/dev/net/tun', O_RDWR) or die "/dev/net/tun: $!\n";
    ioctl($device, TUNSETIFF, $request) or die "TUNSETIFF: $!\n";
    # With segmentation offload, one read takes up to 64 KiB, which saves most of the CPU time.
    ioctl($device, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4) or die "TUNSETOFFLOAD: $!\n";
    return $device;
}

my $delay = shift(@ARGV) / 1000;
my @devices = map { create($_) } @ARGV;
my $watched = '';
vec($watched, fileno($_), 1) = 1 for @devices;
syswrite(STDOUT, "ready\n");

my @queue;
while (1) {
    my $now = clock_gettime(CLOCK_MONOTONIC);
    while (@queue && $queue[0]{due} <= $now) {
        my $packet = shift @queue;
        # A device that is down loses the packet.
        syswrite($packet->{to}, $packet->{bytes}) or $!{EIO} or die "write: $!\n";
    }
    select(my $readable = $watched, undef, undef, @queue ? $queue[0]{due} - $now : undef) > 0 or next;
    for my $side (grep { vec($readable, fileno($devices[$_]), 1) } 0, 1) {
        sysread($devices[$side], my $bytes, PACKET_BYTES_MAX) or die "read: $!\n";
        push @queue, { due => clock_gettime(CLOCK_MONOTONIC) + $delay, to => $devices[1 - $side], bytes => $bytes };
    }
}
